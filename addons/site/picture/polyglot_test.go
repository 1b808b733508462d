package picture

import (
	"archive/zip"
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"image"
	"image/jpeg"
	"slices"
	"strings"
	"testing"
)

func chunk(kind, data string) []byte {
	b := append(binary.BigEndian.AppendUint32(nil, uint32(len(data))), kind+data...)
	return binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(b[4:]))
}

// hiding returns valid PNG and JPEG files that carry a text in a comment, or after their end.
func hiding(t *testing.T, text string) [][]byte {
	img := image.NewGray(image.Rect(0, 0, 8, 8))
	var b bytes.Buffer
	if err := jpeg.Encode(&b, img, nil); err != nil {
		t.Fatal(err)
	}
	p, j := encode(t, img), b.Bytes()
	return [][]byte{
		slices.Concat(p, []byte(text)),
		slices.Concat(p[:33], chunk("zTXt", text), p[33:]),
		slices.Concat(j, []byte(text+"\xff\xd9")),
		slices.Concat(j[:2], []byte{0xff, 0xfe, 0, byte(len(text) + 2)}, []byte(text), j[2:]),
	}
}

func TestPolyglotsAreRefused(t *testing.T) {
	var archive bytes.Buffer
	if err := zip.NewWriter(&archive).Close(); err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]string{"<ScRiPt>alert(1)</script>": "a script", "<html><p>": "a web page", archive.String(): "a ZIP archive"} {
		for i, file := range hiding(t, text) {
			if _, err := Prepare(file); err == nil || !strings.Contains(err.Error(), want) || Check(file) == nil {
				t.Errorf("file %d with %s: got %v", i, want, err)
			}
		}
	}
}

func TestOtherHiddenDataIsNeverPublished(t *testing.T) {
	for i, file := range hiding(t, "hidden") {
		if err := Check(file); err == nil || !strings.Contains(err.Error(), "besides its pixels") {
			t.Errorf("file %d: got %v", i, err)
		}
		if clean, err := Prepare(file); err != nil || Check(clean) != nil || bytes.Contains(clean, []byte("hidden")) {
			t.Errorf("file %d was not cleaned: %v", i, err)
		}
	}
}

func TestBombIsRefusedByItsHeader(t *testing.T) {
	small := encode(t, image.NewGray(image.Rect(0, 0, 1, 1)))
	bomb := slices.Concat(small[:8], chunk("IHDR", "\x00\x00\x40\x00\x00\x00\x30\x00\x08\x00\x00\x00\x00"), small[33:])
	if _, err := Prepare(bomb); err == nil || !strings.Contains(err.Error(), "16384 × 12288") || Check(bomb) == nil {
		t.Errorf("got %v", err)
	}
}
