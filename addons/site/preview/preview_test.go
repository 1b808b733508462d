package preview_test

import (
	"bytes"
	"image"
	"image/png"
	"strings"
	"testing"
	"unicode"

	"github.com/sheafgrid/sheaf/addons/site/preview"
)

func outputs(stdout string, picture []byte) func(string, int64) []byte {
	return func(name string, _ int64) []byte {
		return map[string][]byte{"stdout": []byte(stdout), "out/preview.png": picture}[name]
	}
}

func blank(t testing.TB, width, height int) []byte {
	var b bytes.Buffer
	if err := png.Encode(&b, image.NewGray(image.Rect(0, 0, width, height))); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func TestLine(t *testing.T) {
	for stdout, want := range map[string]string{
		"":                              "",
		"starting\r\npeak=3\r\n\n":      "peak=3",
		"peak=3\n# Found two pulsars\n": "Found two pulsars",
		"0.25\n\n# call 7: exit 0\n":    "0.25",
		"a\x1b[2J\u202eb":               "a [2J b",
		"\xff\xfe\nbinary":              "",
		"\x00\nbinary":                  "",
		strings.Repeat("é", 500):        strings.Repeat("é", 98) + "...",
	} {
		if got, _ := preview.Of(outputs(stdout, nil)); got != want {
			t.Errorf("%q gives %q, want %q", stdout, got, want)
		}
	}
}

func TestPicture(t *testing.T) {
	for name, c := range map[string]struct {
		file  []byte
		shown bool
	}{
		"a plot":    {blank(t, 640, 480), true},
		"too wide":  {blank(t, 2049, 1), false},
		"too high":  {blank(t, 1, 2049), false},
		"cut short": {blank(t, 1, 1)[:20], false},
		"SVG":       {[]byte(`<svg xmlns="http://www.w3.org/2000/svg"/>`), false},
	} {
		if _, got := preview.Of(outputs("", c.file)); (got != nil) != c.shown {
			t.Errorf("%s: shown is %t", name, !c.shown)
		}
	}
}

func FuzzOf(f *testing.F) {
	f.Add("# a line\n", blank(f, 2, 2))
	f.Fuzz(func(t *testing.T, stdout string, file []byte) {
		line, picture := preview.Of(outputs(stdout, file))
		if len(line) > 200 || strings.ContainsFunc(line, unicode.IsControl) {
			t.Errorf("got the line %q", line)
		}
		if size, err := png.DecodeConfig(bytes.NewReader(picture)); err == nil && max(size.Width, size.Height) > 2048 {
			t.Errorf("got a picture of %d × %d pixels", size.Width, size.Height)
		}
	})
}
