package terminal

import (
	"fmt"
	"strings"

	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
)

// Limits on a summary of a program's standard error.
const (
	maxErrorText  = 200 // bytes
	maxErrorLines = 3
)

// lastFrame matches the end of a Python traceback: the file, the line, and the exception.
var lastFrame = lazyregexp.New(`  File "(.+)", line (\d+).*\n(?:    .*\n)*(\S.*)\s*$`)

// ErrorSummary returns the last non-empty lines of a program's standard error, which usually explain why it failed. If
// the text is not whole, its end is unknown, so the first such line is returned instead.
func ErrorSummary(text string, whole bool) string {
	if before, _, found := strings.Cut(text, "\n\ngoroutine "); found {
		text, whole = before, true // Go prints the cause before the stack
	}
	if m := lastFrame.FindStringSubmatch(text); m != nil && whole {
		text = fmt.Sprintf("%s:%s: %s", strings.TrimPrefix(m[1], "/in/"), m[2], m[3])
	}
	var lines []string
	for line := range strings.Lines(text) {
		line = Printable(strings.TrimSpace(line))
		if len(line) > maxErrorText {
			line = strings.ToValidUTF8(line[:maxErrorText], "") + "…"
		}
		if line != "" {
			lines = append(lines, line)
		}
	}
	if len(lines) == 0 {
		return ""
	}
	if !whole {
		return lines[0]
	}
	last := len(lines) - 1
	words := lines[last]
	for i := last - 1; i >= 0 && last-i < maxErrorLines && len(lines[i])+len(words) < maxErrorText; i-- {
		words = lines[i] + " / " + words
	}
	return words
}
