package terminal

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
)

// JobMeter shows a job's progress.
type JobMeter struct {
	app   *Terminal
	Width int      // of the terminal; 0: there is none
	drawn []string // on the terminal, to be drawn over
	last  string
	said  []string // the lines last written, where there is no terminal
	began time.Time
	told  time.Time // when that was

	accepted uint64 // results, as last seen
	takenAt  time.Time
}

func NewJobMeter(a *Terminal) *JobMeter {
	m := &JobMeter{app: a, began: time.Now()}
	m.Width, _ = a.Width()
	return m
}

// Show draws a job's progress, if it has changed.
func (m *JobMeter) Show(j protocol.JobView) {
	lines := MeterLines(j, m.Width)
	if p := j.Progress; p != nil && j.Bound > 0 {
		if p.Accepted+p.Accepted/50 < m.accepted && len(j.Levels) == 1 {
			m.takenAt = time.Now()
		}
		m.accepted = p.Accepted
		if time.Since(m.takenAt) < 10*time.Second {
			lines = append(lines, Wrapped("A machine was caught returning a wrong result: its earlier results are being discarded and recomputed.", m.Width-1)...)
		}
	}
	if d := j.CPUDifference; d != nil && j.State == "running" { // afterwards, the job's summary says it
		lines = append(lines, Wrapped(Printable(d.Summary), m.Width-1)...)
	}
	if j.WaitsFor != "" {
		lines = append(lines, Wrapped(j.WaitsFor, m.Width-1)...)
	}
	text := strings.Join(lines, "\n")
	if m.app.JSON {
		shown := fmt.Sprint(j.State, text)
		if shown != m.last {
			m.last = shown
			m.app.Print(j)
		}
		return
	}
	if m.Width == 0 {
		// Whoever reads this reads all of it: the longer it takes, the fewer lines.
		soon := j.State == "running" && time.Since(m.told) < time.Since(m.began)/20
		if text != m.last && !soon {
			m.last, m.told = text, time.Now()
			for _, l := range lines {
				if slices.Contains(m.said, l) {
					continue // of a level that stands still
				}
				m.app.Say("%8s  %s", quantity.DurationText(time.Since(m.began).Round(time.Second)), l)
			}
			m.said = lines
		}
		return
	}
	m.Clear()
	m.drawn = lines
	m.Draw()
}

// Draw draws the picture once more, as after something was written above it.
func (m *JobMeter) Draw() {
	for _, l := range m.drawn {
		fmt.Fprintf(m.app.Stdout, "%s\n", ClipLine(l, m.Width))
	}
}

// Clear takes back what was drawn, which draw can bring again.
func (m *JobMeter) Clear() {
	if len(m.drawn) > 0 {
		fmt.Fprintf(m.app.Stdout, "\x1b[%dA\x1b[J", len(m.drawn))
	}
}

// End leaves the last picture standing.
func (m *JobMeter) End() { m.drawn = nil }

// MeterLines says how far each level is: in bars of a terminal's width, or in words where width is 0.
func MeterLines(j protocol.JobView, width int) []string {
	var lines []string
	for k, l := range j.Levels {
		name := LevelName(l.Level)
		// The publisher sees what was accepted; anyone else what was begun.
		done, word, note := l.Begun, "begun", ""
		if p := j.Progress; p != nil && k == len(j.Levels)-1 {
			done, word = p.Accepted+p.Failed, "accepted"
			switch {
			case p.Wrong > 0:
				note = fmt.Sprintf(", %d rejected as wrong", p.Wrong)
			case done > 0 || j.State != "running": // otherwise, an empty bar needs a sign of life
			case l.Level == 0 && p.Returned > 0:
				note = fmt.Sprintf(", %s to check", Plural(p.Returned, "result"))
			case l.Begun > 0:
				note = fmt.Sprintf(", %d started", l.Begun)
			}
		}
		if l.Released == l.Tasks {
			done, word = l.Tasks, "final"
		}
		text := fmt.Sprintf("%d of %d %s%s", done, l.Tasks, word, note)
		if width > 0 {
			lines = append(lines, fmt.Sprintf("%-12s %s %s", name, Bar(done, l.Tasks, max(10, width-60)), text))
		} else {
			lines = append(lines, name+": "+text)
		}
	}
	return lines
}

// LevelName is what a level of a job is called.
func LevelName(level uint8) string {
	if level == 0 {
		return "tasks"
	}
	return fmt.Sprintf("reduction %d", level)
}
