package picture

import (
	"bytes"
	"image"
	"image/color"
	"image/png"
	"math/rand/v2"
	"strings"
	"testing"
)

func encode(t testing.TB, img image.Image) []byte {
	var b bytes.Buffer
	if err := png.Encode(&b, img); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func TestCheckRefuses(t *testing.T) {
	good := Default("primes")
	for want, file := range map[string][]byte{
		"not a PNG or JPEG":  []byte(`<svg xmlns="http://www.w3.org/2000/svg"/>`),
		"more than 32 scans": []byte("\xff\xd8" + strings.Repeat("\xff\xda", 33)),
		"cannot be read":     good[:len(good)/2],
		"513 × 1 pixels":     encode(t, image.NewGray(image.Rect(0, 0, 513, 1))),
		"larger than 64 KiB": append(bytes.Clone(good), make([]byte, 64<<10)...),
	} {
		if err := Check(file); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestPrepareFitsNoiseAndDropsMetadata(t *testing.T) {
	opaque, translucent := image.NewGray(image.Rect(0, 0, 600, 300)), image.NewNRGBA(image.Rect(0, 0, 300, 150))
	random := rand.NewChaCha8([32]byte{})
	random.Read(opaque.Pix)
	random.Read(translucent.Pix)
	for wantFormat, img := range map[string]image.Image{"jpeg": opaque, "png": translucent} {
		file, err := Prepare(append(encode(t, img), "taken at home"...))
		if err != nil {
			t.Fatal(err)
		}
		size, format, _ := image.DecodeConfig(bytes.NewReader(file))
		if err := Check(file); err != nil || format != wantFormat || size.Width/2 != size.Height || bytes.Contains(file, []byte("at home")) {
			t.Errorf("got a %s of %d × %d pixels (%v), want a %s in the same shape and without the note", format, size.Width, size.Height, err, wantFormat)
		}
	}
}

func TestShrinkAveragesPixels(t *testing.T) {
	small := shrink(&image.Gray{Pix: []byte{0, 100, 200, 200}, Stride: 4, Rect: image.Rect(0, 0, 4, 1)}, 2)
	if small.At(0, 0) != (color.RGBA{50, 50, 50, 255}) || small.At(1, 0) != (color.RGBA{200, 200, 200, 255}) {
		t.Errorf("got the pixels %v", small.Pix)
	}
}

func TestDefaultDependsOnTheName(t *testing.T) {
	if err := Check(Default("primes")); err != nil || bytes.Equal(Default("primes"), Default("digits")) {
		t.Errorf("the default picture is invalid (%v), or the same for two projects", err)
	}
}

func FuzzCheck(f *testing.F) {
	f.Add(Default("primes"))
	f.Add([]byte("\xff\xd8\xff\xdb"))
	f.Fuzz(func(t *testing.T, file []byte) {
		if Check(file) != nil {
			return
		}
		if again, err := Prepare(file); err != nil || Check(again) != nil {
			t.Errorf("a valid picture cannot be prepared: %v", err)
		}
	})
}
