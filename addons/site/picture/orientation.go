package picture

import (
	"bytes"
	"encoding/binary"
	"image"

	"github.com/sheafgrid/sheaf/protocol"
)

// A camera stores pixels as its sensor saw them, and records in an Exif tag which way is up.

// orientation says how to display stored pixels: first mirror them, then swap rows and columns.
type orientation struct{ mirrorX, mirrorY, swap bool }

// orientations is indexed by the tag's value.
var orientations = map[uint16]orientation{
	2: {mirrorX: true},
	3: {mirrorX: true, mirrorY: true},
	4: {mirrorY: true},
	5: {swap: true},
	6: {mirrorY: true, swap: true},
	7: {mirrorX: true, mirrorY: true, swap: true},
	8: {mirrorX: true, swap: true},
}

func (o orientation) apply(img *image.RGBA) *image.RGBA {
	size := img.Bounds().Size()
	bounds := img.Bounds()
	if o.swap {
		bounds = image.Rect(0, 0, size.Y, size.X)
	}
	upright := image.NewRGBA(bounds)
	for y := range size.Y {
		for x := range size.X {
			u, v := x, y
			if o.mirrorX {
				u = size.X - 1 - x
			}
			if o.mirrorY {
				v = size.Y - 1 - y
			}
			if o.swap {
				u, v = v, u
			}
			upright.SetRGBA(u, v, img.RGBAAt(x, y))
		}
	}
	return upright
}

// orientationOf reads the tag from a JPEG or PNG file. Like image viewers, it ignores damaged metadata.
func orientationOf(file []byte) orientation {
	const orientationTag, entrySize = 0x112, 12
	var exif []byte
	switch protocol.PictureType(file) {
	case "image/jpeg":
		exif = exifOfJPEG(file)
	case "image/png":
		exif = exifOfPNG(file)
	}
	if len(exif) < 8 {
		return orientation{}
	}
	var order binary.ByteOrder = binary.BigEndian
	if exif[0] == 'I' {
		order = binary.LittleEndian
	}
	_, directory := split(exif, order.Uint32(exif[4:]))
	count, entries := split(directory, 2)
	for i := 0; len(entries) >= entrySize && i < int(order.Uint16(count)); i++ {
		if order.Uint16(entries) == orientationTag {
			return orientations[order.Uint16(entries[8:])]
		}
		entries = entries[entrySize:]
	}
	return orientation{}
}

func exifOfJPEG(file []byte) []byte {
	const app1, startOfScan = 0xe1, 0xda
	_, rest := split(file, 2)
	for len(rest) >= 4 && rest[0] == 0xff && rest[1] != startOfScan {
		if rest[1] == 0xff { // padding
			rest = rest[1:]
			continue
		}
		data, next := split(rest[4:], uint32(max(binary.BigEndian.Uint16(rest[2:]), 2)-2)) // the length includes itself
		if exif, found := bytes.CutPrefix(data, []byte("Exif\x00\x00")); found && rest[1] == app1 {
			return exif
		}
		rest = next
	}
	return nil
}

func exifOfPNG(file []byte) []byte {
	_, rest := split(file, 8)
	for len(rest) >= 8 {
		data, next := split(rest[8:], binary.BigEndian.Uint32(rest))
		if string(rest[4:8]) == "eXIf" {
			return data
		}
		_, rest = split(next, 4) // skip the checksum
	}
	return nil
}

// split cuts b after n bytes, or at its end if it is shorter.
func split(b []byte, n uint32) (head, tail []byte) {
	at := min(int64(n), int64(len(b)))
	return b[:at], b[at:]
}
