package terminal

import (
	"fmt"
	"math"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/task"
)

// textWidth is how wide text is that is folded for people.
const textWidth = 79

// Fold writes text behind first in lines of textWidth, those after the first one as far in as it began.
func Fold(first, text string) string {
	indent := len([]rune(first))
	return first + strings.Join(Wrapped(text, textWidth-indent), "\n"+strings.Repeat(" ", indent))
}

// Wrapped breaks a sentence into lines of at most width characters, where its words allow; a width below 1 leaves it as
// it is.
func Wrapped(s string, width int) (lines []string) {
	if width < 1 {
		return []string{s}
	}
	line := ""
	for _, word := range strings.Fields(s) {
		if line != "" && len([]rune(line))+1+len([]rune(word)) > width {
			lines, line = append(lines, line), ""
		}
		line = strings.TrimPrefix(line+" "+word, " ")
	}
	return append(lines, line)
}

// ClipLine keeps a line from wrapping, which would spoil the redrawing.
func ClipLine(s string, width int) string {
	r := []rune(s)
	if len(r) >= width {
		return string(r[:max(width-2, 0)]) + "…"
	}
	return s
}

// Bar draws how much of a whole is done.
func Bar(done, whole uint64, width int) string {
	if whole == 0 {
		whole, done = 1, 1
	}
	full := int(min(done, whole) * uint64(width) / whole)
	return "[" + strings.Repeat("#", full) + strings.Repeat(".", width-full) + "]"
}

// Plural is "1 task", "2 tasks".
func Plural[N int | int64 | uint64](n N, noun string) string { return Count(n, noun, noun+"s") }

// Count is for a plural that needs more than an s: "1 entry", "2 entries".
func Count[N int | int64 | uint64](n N, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %s", n, many)
}

// Printable is text of somebody else that is safe to show on a terminal.
func Printable(s string) string {
	return strings.Map(func(c rune) rune {
		if !unicode.IsPrint(c) && c != '\t' {
			return utf8.RuneError
		}
		return c
	}, s)
}

func Round(v float64, digits int) float64 {
	p := math.Pow10(digits)
	return math.Round(v*p) / p
}

// DateText formats a cluster time in UTC.
func DateText(t task.Millis) string {
	return time.UnixMilli(int64(t)).UTC().Format(time.DateTime)
}

// MillisText formats a duration that is given in milliseconds, rounded to seconds.
func MillisText(ms uint64) string {
	return quantity.DurationText((time.Duration(min(ms, math.MaxInt64/1_000_000)) * time.Millisecond).Round(time.Second))
}
