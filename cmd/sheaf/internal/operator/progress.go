package operator

import (
	"fmt"
	"time"

	"github.com/sheafgrid/sheaf/internal/terminal"
)

// progressLine shows progress on a terminal, in a single line that is redrawn.
type progressLine struct {
	a    *app
	last time.Time
}

func (l *progressLine) show(format string, args ...any) {
	width, people := l.a.Width()
	if people && time.Since(l.last) > 200*time.Millisecond {
		l.last = time.Now()
		fmt.Fprintf(l.a.Stdout, "\r\x1b[K%s", terminal.ClipLine(fmt.Sprintf(format, args...), width))
	}
}

func (l *progressLine) clear() {
	if _, people := l.a.Width(); people {
		fmt.Fprint(l.a.Stdout, "\r\x1b[K")
	}
}

func secondsSince(began time.Time) float64 { return terminal.Round(time.Since(began).Seconds(), 2) }
