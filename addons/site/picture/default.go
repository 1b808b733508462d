package picture

import (
	"bytes"
	"crypto/sha256"
	"image"
	"image/color"
	"image/png"
	"math"
	"sync"
)

const (
	tiles    = 4  // along each side of a default picture
	tileSide = 48 // in pixels
	shades   = 16 // between the background and the lines, for smooth edges
)

var backgrounds = []color.RGBA{
	{R: 31, G: 94, B: 120},
	{R: 40, G: 105, B: 78},
	{R: 150, G: 78, B: 44},
	{R: 92, G: 68, B: 140},
	{R: 140, G: 52, B: 82},
	{R: 48, G: 74, B: 142},
	{R: 132, G: 100, B: 28},
	{R: 24, G: 110, B: 110},
}

const maxCached = 1024 // pictures of a few KiB each

var (
	cacheMu sync.Mutex
	cache   = map[[sha256.Size]byte][]byte{}
)

// Default returns a PNG file for a project without a picture. The caller must not modify it.
func Default(project string) []byte {
	seed := sha256.Sum256([]byte(project))
	cacheMu.Lock()
	defer cacheMu.Unlock()
	if cache[seed] == nil {
		if len(cache) == maxCached {
			clear(cache)
		}
		cache[seed] = draw(seed)
	}
	return cache[seed]
}

// draw returns quarter circles that join into winding lines (Truchet tiles). The seed determines the colour and the
// pattern.
func draw(seed [sha256.Size]byte) []byte {
	img := image.NewPaletted(image.Rect(0, 0, tiles*tileSide, tiles*tileSide), tints(backgrounds[int(seed[31])%len(backgrounds)]))
	for y := range tiles * tileSide {
		for x := range tiles * tileSide {
			u, v := float64(x%tileSide)+0.5, float64(y%tileSide)+0.5
			if seed[y/tileSide*tiles+x/tileSide]%2 == 0 {
				u = tileSide - u
			}
			toCorner := min(math.Hypot(u, v), math.Hypot(tileSide-u, tileSide-v))
			coverage := min(max(tileSide/8-math.Abs(toCorner-tileSide/2), 0), 1)
			img.SetColorIndex(x, y, uint8(coverage*(shades-1)))
		}
	}
	var out bytes.Buffer
	_ = (&png.Encoder{CompressionLevel: png.BestSpeed}).Encode(&out, img) // a valid image, written to memory
	return out.Bytes()
}

// tints returns a palette that goes from a colour two thirds of the way to white.
func tints(base color.RGBA) (palette color.Palette) {
	for shade := range shades {
		lighten := func(c uint8) uint8 { return c + uint8(int(255-c)*shade*2/(3*shades)) }
		palette = append(palette, color.RGBA{R: lighten(base.R), G: lighten(base.G), B: lighten(base.B), A: 255})
	}
	return palette
}
