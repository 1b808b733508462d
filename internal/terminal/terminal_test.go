package terminal_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/internal/terminal"
)

func TestLongReadingIsReportedWithoutATerminal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var stdout, stderr strings.Builder
		tell, _ := (&terminal.Terminal{Stdout: &stdout, Stderr: &stderr}).ReadingBar()
		for _, seconds := range []int64{2, 25, 2} {
			time.Sleep(time.Minute) // other work does not make a pass long
			for read := range seconds {
				tell((read+1)<<30, seconds<<30)
				time.Sleep(time.Second)
			}
		}
		if want := "sheaf: read 11.0 GiB of 25.0 GiB\nsheaf: read 21.0 GiB of 25.0 GiB\n"; stderr.String() != want || stdout.Len() > 0 {
			t.Errorf("got %q and the output %q, want only %q", &stderr, &stdout, want)
		}
	})
}
