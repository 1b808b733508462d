package params_test

import (
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/publisher/params"
)

// textTables have their cells joined by bars and their rows by slashes, or else a part of their error.
var textTables = map[string]string{
	"sep=;\r\n\r\nindex; b\r\n1,5;\"x\ny \"\r\n;\r\n# z\r\n": "index|b/1,5|x\ny /# z|",
	",a\n0,x,,\n":  "|a/0|x",
	"a\tb\rx\ty\r": "a|b/x|y",
	"a\nx,y\n":     "line 2 has more cells",
	"a\n\"x\ny\n":  "line 2: unclosed",
	"\n":           "empty",
}

func readRows(t *testing.T, file string) (string, error) {
	header, rows, err := params.Rows("t.csv", []byte(file))
	if err != nil {
		return "", err
	}
	text := strings.Join(header, "|")
	for row, err := range rows {
		if err != nil {
			return "", err
		}
		if len(row) != len(header) {
			t.Errorf("the row %q does not fit the header %q", row, header)
		}
		text += "/" + strings.Join(row, "|")
	}
	return text, nil
}

func TestRows(t *testing.T) {
	for file, want := range textTables {
		got, err := readRows(t, file)
		if err == nil && got != want || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %q, %v; want %q", file, got, err, want)
		}
	}
}

func FuzzRows(f *testing.F) {
	for file := range textTables {
		f.Add(file)
	}
	f.Fuzz(func(t *testing.T, file string) { _, _ = readRows(t, file) })
}
