package tray

import (
	"encoding/binary"
	"image/color"
	"math"
)

const side = 32 // of an icon, in pixels

// stroke is a straight line with round ends.
type stroke struct{ x0, y0, x1, y1, width float64 }

var sheaf = []stroke{
	{16, 6, 16, 11, 4}, {7.5, 9, 10.3, 12.8, 4}, {24.5, 9, 21.7, 12.8, 4}, // ears
	{16, 11, 16, 27, 2}, {10.5, 13, 20.5, 26.5, 2}, {21.5, 13, 11.5, 26.5, 2}, // stalks
	{12.5, 20.5, 19.5, 20.5, 2.6}, // band
}

// The icons differ in shape or brightness, not only in hue.
var icons = map[State]struct {
	paper, ink color.RGBA
	strokes    []stroke
}{
	Computing: {color.RGBA{R: 0x2c, G: 0x6e, B: 0x49}, light, sheaf},
	Waiting:   {color.RGBA{R: 0xd0, G: 0xd0, B: 0xcc}, dark, sheaf},
	Paused:    {color.RGBA{R: 0xf0, G: 0xb0, B: 0x72}, dark, []stroke{{12, 9, 12, 23, 4}, {20, 9, 20, 23, 4}}},
	Failed:    {color.RGBA{R: 0xb3, G: 0x26, B: 0x1e}, light, []stroke{{16, 7, 16, 17, 4}, {16, 24, 16, 24.5, 4.5}}},
}

var light, dark = color.RGBA{R: 0xfb, G: 0xfa, B: 0xf7}, color.RGBA{R: 0x44, G: 0x44, B: 0x40}

// Icon returns a state's icon as a .ico file.
func Icon(s State) (ico []byte) {
	const directorySize, headerSize, maskSize = 22, 40, side * side / 8
	for _, field := range []any{
		[]uint16{0, 1, 1, side<<8 | side, 0, 1, 32}, // one image, with 32 bits per pixel
		[]uint32{headerSize + 4*side*side + maskSize, directorySize},
		[headerSize / 4]uint32{headerSize, side, 2 * side, 32<<16 | 1}, // the height includes the mask
		pixels(s),
		[maskSize]byte{},
	} {
		ico, _ = binary.Append(ico, binary.LittleEndian, field) // cannot fail for these types
	}
	return ico
}

// pixels draws an icon on a rounded square, in BGRA from the bottom row up.
func pixels(s State) (bgra []byte) {
	const middle, corner = side / 2, 7
	icon := icons[s]
	for y := side - 0.5; y > 0; y-- {
		for x := 0.5; x < side; x++ {
			inked := 0.0
			for _, line := range icon.strokes {
				inked = max(inked, coverage(line.distance(x, y)))
			}
			mix := func(paper, ink uint8) byte { return byte(float64(paper)*(1-inked) + float64(ink)*inked) }
			outside := math.Hypot(max(0, math.Abs(x-middle)-middle+corner), max(0, math.Abs(y-middle)-middle+corner)) - corner
			bgra = append(bgra, mix(icon.paper.B, icon.ink.B), mix(icon.paper.G, icon.ink.G), mix(icon.paper.R, icon.ink.R), byte(255*coverage(outside)))
		}
	}
	return bgra
}

// distance returns how far a point is outside the stroke.
func (s stroke) distance(x, y float64) float64 {
	dx, dy := s.x1-s.x0, s.y1-s.y0
	along := min(max(((x-s.x0)*dx+(y-s.y0)*dy)/(dx*dx+dy*dy), 0), 1)
	return math.Hypot(x-s.x0-along*dx, y-s.y0-along*dy) - s.width/2
}

// coverage returns how much of a pixel a shape covers, given the distance of the pixel's centre from the shape.
func coverage(distance float64) float64 { return min(max(0.5-distance, 0), 1) }
