package terminal

import (
	"strings"
	"testing"
)

// A program's last lines usually say why it failed.
func TestErrorEnd(t *testing.T) {
	long := strings.Repeat("x", 150)
	for _, c := range []struct {
		text  string
		whole bool
		want  string
	}{
		{"", true, ""},
		{"\n \n", true, ""},
		{"reading\nstep 1\nstep 2\n\nAssertion failed: n > 0 (a.c: main: 7)\n", true, "step 1 / step 2 / Assertion failed: n > 0 (a.c: main: 7)"},
		{long + "\n" + long + "\n", true, long},
		{long + long, true, (long + long)[:maxErrorText] + "…"},
		{"reading\nstep 1\nstep", false, "reading"},
		{"panic: no genes\n\ngoroutine 1 [running]:\nmain.main()\n\t/main.go:5 +0x2\n", false, "panic: no genes"},
	} {
		if got := ErrorSummary(c.text, c.whole); got != c.want {
			t.Errorf("%q: got %q, want %q", c.text, got, c.want)
		}
	}
}
