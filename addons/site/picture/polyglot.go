package picture

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/sheafgrid/sheaf/protocol"
)

// Image decoders skip what they do not need, so a valid picture can also be a script or an archive.

// foreignMarks are in lower case, and too long to occur in a photograph by chance.
var foreignMarks = []struct{ mark, what string }{
	{"<script", "a script"},
	{"<?php ", "a script"},
	{"<?php\n", "a script"},
	{"#!/bin/", "a script"},
	{"<html>", "a web page"},
	{"<html ", "a web page"},
	{"%pdf-1.", "a PDF document"},
	{"pk\x05\x06\x00\x00\x00\x00", "a ZIP archive"},
}

// checkNotPolyglot recognizes the common disguises, in order to name them. Safety does not depend on this list: Prepare
// keeps only pixels, and Check accepts nothing else.
func checkNotPolyglot(file []byte) error {
	lower := bytes.Clone(file)
	for i, b := range lower { // bytes.ToLower would treat the file as UTF-8
		if 'A' <= b && b <= 'Z' {
			lower[i] += 'a' - 'A'
		}
	}
	for _, foreign := range foreignMarks {
		if bytes.Contains(lower, []byte(foreign.mark)) {
			return fmt.Errorf("the picture also contains %s; export a clean copy from an image editor", foreign.what)
		}
	}
	return nil
}

// maxHintBytes leaves room for a picture's resolution or color space, but not for metadata.
const maxHintBytes = 32

// hasOnlyPixels reports whether a file has no metadata, animation or trailing data. Other programs would unpack those
// parts, although Go's decoders have not checked them.
func hasOnlyPixels(file []byte) bool {
	if protocol.PictureType(file) == "image/png" {
		return pngHasOnlyPixels(file)
	}
	return jpegHasOnlyPixels(file)
}

func pngHasOnlyPixels(file []byte) bool {
	_, rest := split(file, 8)
	for len(rest) >= 8 {
		kind := string(rest[4:8])
		data, next := split(rest[8:], binary.BigEndian.Uint32(rest))
		_, rest = split(next, 4) // skip the checksum
		pixels := slices.Contains([]string{"IHDR", "PLTE", "tRNS", "IDAT"}, kind)
		hint := slices.Contains([]string{"sRGB", "gAMA", "cHRM", "sBIT", "pHYs", "bKGD"}, kind) && len(data) <= maxHintBytes
		if !pixels && !hint {
			return kind == "IEND" && len(rest) == 0
		}
	}
	return false
}

func jpegHasOnlyPixels(file []byte) bool {
	const firstRestart, startOfImage, endOfImage, jfif, adobe = 0xd0, 0xd8, 0xd9, 0xe0, 0xee
	for rest := file; len(rest) >= 2; {
		marker := rest[1]
		switch {
		case rest[0] != 0xff, marker == 0, marker == 0xff, firstRestart <= marker && marker <= startOfImage:
			rest = rest[1:] // compressed pixels, padding, or a marker without a segment
		case marker == endOfImage:
			return len(rest) == 2
		case len(rest) < 4:
			return false
		default:
			length := binary.BigEndian.Uint16(rest[2:])
			hint := (marker == jfif || marker == adobe) && length <= maxHintBytes
			if marker >= jfif && !hint {
				return false
			}
			_, rest = split(rest[2:], uint32(length))
		}
	}
	return false
}
