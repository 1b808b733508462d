package terminal

import (
	"unicode"

	"golang.org/x/text/width"
)

// columns returns the width of a text on a terminal. East Asian characters take two columns, and combining marks none.
func columns(text string) (n int) {
	for _, r := range text {
		switch kind := width.LookupRune(r).Kind(); {
		case unicode.Is(unicode.Mn, r):
		case kind == width.EastAsianWide, kind == width.EastAsianFullwidth:
			n += 2
		default:
			n++
		}
	}
	return n
}
