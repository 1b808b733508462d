// Package preview chooses what a browser tab shows of a task that it has computed: a line of text and a picture.
//
// A stranger's program wrote both, so the line is short and printable, and the picture is a PNG file of limited size.
// The package decodes no pixels, because a decoder would not fit into the browser client. The page has the browser
// decode the picture, and shows it only if that succeeds.
package preview

import (
	"bytes"
	"encoding/binary"
	"strings"
	"unicode/utf8"

	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/task"
)

const (
	pictureName = task.OutputDir + "preview.png"
	maxOutput   = 1 << 20 // bytes; a larger output is not shown
	maxSide     = 2048    // pixels
	maxLine     = 200     // bytes
)

// Of returns the preview of a task, given a function that reads its outputs. Either part may be empty.
func Of(output func(name string, most int64) []byte) (line string, png []byte) {
	if file := output(pictureName, maxOutput); isSmallPNG(file) {
		png = file
	}
	return lastLine(output(task.OutputStdout, maxOutput)), png
}

// lastLine drops the mark of a comment, with which a task can address volunteers without affecting its table.
func lastLine(stdout []byte) (last string) {
	if !utf8.Valid(stdout) || bytes.IndexByte(stdout, 0) >= 0 {
		return ""
	}
	for line := range strings.Lines(string(stdout)) {
		line = strings.TrimSpace(line)
		if line != "" && !strings.HasPrefix(line, "# call ") { // which ends each call of a packed task
			last = line
		}
	}
	return quantity.Printable(quantity.Clip(strings.TrimPrefix(last, "# "), maxLine))
}

// isSmallPNG checks the signature, and the width and height in the header that must follow it.
func isSmallPNG(file []byte) bool {
	header, ok := bytes.CutPrefix(file, []byte("\x89PNG\r\n\x1a\n\x00\x00\x00\x0dIHDR"))
	return ok && len(header) >= 8 && max(binary.BigEndian.Uint32(header), binary.BigEndian.Uint32(header[4:])) <= maxSide
}
