package textfile_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/sheafgrid/sheaf/internal/text/textfile"
)

func TestDecode(t *testing.T) {
	for name, c := range map[string]struct{ in, want string }{
		"plain":                 {"a: ü\r\n", "a: ü\r\n"},
		"empty":                 {"", ""},
		"UTF-8 with its mark":   {"\ufeffa: ü\n", "a: ü\n"},
		"UTF-16 of Windows":     {"\xff\xfea\x00:\x00 \x00\xfc\x00\n\x00", "a: ü\n"},
		"UTF-16, big end first": {"\xfe\xff\x00a\x00:\x00 \x00\xfc\x00\n", "a: ü\n"},
		"without a mark":        {"a\x00:\x00 \x00\xfc\x00\n\x00", "a: ü\n"},
		"that, big end first":   {"\x00a\x00:\x00 \x00\xfc\x00\n", "a: ü\n"},
		"beyond 16 bits":        {"\xff\xfe=\xd8\x00\xde", "😀"},
		"a mark alone":          {"\xff\xfe", ""},
	} {
		if got, err := textfile.Decode([]byte(c.in)); err != nil || string(got) != c.want {
			t.Errorf("%s: got %q, %v, want %q", name, got, err, c.want)
		}
	}
}

func TestDecodeNamesLineAndRemedy(t *testing.T) {
	for name, c := range map[string]struct{ in, want string }{
		"Windows-1252":        {"a: b\r\n# M\xfcller\r\n", `line 2: this is not UTF-8; it seems to be an older encoding, such as Windows-1252 ("ANSI"); save the file as UTF-8`},
		"carriage returns":    {"a\rb\rc\xfc\r", `line 3: this is not UTF-8`},
		"UTF-32":              {"\xff\xfe\x00\x00a\x00\x00\x00", "this is UTF-32; save the file as UTF-8"},
		"UTF-16 that is cut":  {"\xff\xfea\x00\n\x00b", "line 2: this is UTF-16 with an invalid character"},
		"half of a pair":      {"\xff\xfe=\xd8a\x00", "line 1: this is UTF-16 with an invalid character"},
		"a zero byte in text": {"name: run\nseed\x00: 1\n", "line 2: found a NUL byte"},
	} {
		_, err := textfile.Decode([]byte(c.in))
		var named *textfile.Error
		if !errors.As(err, &named) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte("\xff\xfea\x00"))
	f.Add([]byte("\ufeffname: M\xfcller\r\n"))
	f.Fuzz(func(t *testing.T, b []byte) {
		got, err := textfile.Decode(b)
		if err == nil && (!utf8.Valid(got) || bytes.IndexByte(got, 0) >= 0) {
			t.Errorf("decoded to %q, which is no text", got)
		}
	})
}

// TestLike: what was decoded is written again as it was.
func TestLike(t *testing.T) {
	for _, saved := range []string{"añ€\r\n", "\ufeffa\n", "\xff\xfea\x00\x3d\xd8\x00\xde", "\xfe\xff\x00a\x20\xac", "a\x00b\x00\n\x00", "\x00a\x00b", ""} {
		text, err := textfile.Decode([]byte(saved))
		if err != nil {
			t.Fatalf("%q: %v", saved, err)
		}
		if got := textfile.Like([]byte(saved), text); string(got) != saved {
			t.Errorf("%q becomes %q", saved, got)
		}
	}
}
