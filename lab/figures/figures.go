// Package figures summarizes the measurements of benchmarks, and compares them with their targets.
package figures

import (
	"math"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"time"

	"github.com/sheafgrid/sheaf/internal/platform/usage"
	"github.com/sheafgrid/sheaf/internal/terminal"
)

// Median returns the middle value, the lower one of two, or 0 if there are no values.
func Median(v []float64) float64 {
	if len(v) == 0 {
		return 0
	}
	return slices.Sorted(slices.Values(v))[(len(v)-1)/2]
}

// Geomean returns the geometric mean.
func Geomean(values map[string]float64) float64 {
	sum := 0.0
	for _, v := range values {
		sum += math.Log(v)
	}
	return math.Exp(sum / float64(len(values)))
}

// Optional rounds a figure for a field that is nil where it could not be measured.
func Optional(v float64) *float64 { return new(terminal.Round(v, 2)) }

// OrZero returns an optional figure, or 0.
func OrZero(v *float64) float64 {
	if v == nil {
		return 0
	}
	return *v
}

// Millis returns a duration in milliseconds, rounded for a report.
func Millis(d time.Duration) float64 { return terminal.Round(float64(d.Microseconds())/1000, 2) }

// OwnCPU returns the CPU time of this process or, if the system does not report that, the wall clock.
func OwnCPU() time.Duration {
	if u, err := usage.Of(os.Getpid()); err == nil {
		return u.CPU
	}
	return time.Duration(time.Now().UnixNano())
}

// CPUOf returns the CPU time of a command that has ended.
func CPUOf(cmd *exec.Cmd) time.Duration {
	return cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
}

// MaxSteal is the CPU steal, in percent, above which timings do not count.
const MaxSteal = 5

// SaySteal prints the CPU steal, if it is known, and warns if it invalidates the timings.
func SaySteal(a *terminal.Terminal, percent *float64) {
	switch {
	case percent == nil:
	case *percent > MaxSteal:
		a.Say("Steal was %.1f %%: the hypervisor took too much CPU time; the times DO NOT COUNT.", *percent)
	default:
		a.Say("Steal was %.1f %%.", *percent)
	}
}

// Target is a measured figure with its limit.
type Target struct {
	name, what, unit string
	got, atMost, aim float64
}

// NewTarget describes a figure by its name in JSON, and in words. It must not exceed atMost, and ideally reaches aim.
func NewTarget(name, what, unit string, got, atMost, aim float64) Target {
	return Target{name, what, unit, got, atMost, aim}
}

// Missed returns the names of the figures that exceed their limits.
func Missed(targets []Target) []string {
	names := []string{}
	for _, t := range targets {
		if t.got > t.atMost {
			names = append(names, t.name)
		}
	}
	return names
}

// PrintTargets prints a table of figures and their limits.
func PrintTargets(a *terminal.Terminal, targets []Target) {
	var rows [][]string
	for _, t := range targets {
		verdict := "yes"
		if t.got > t.atMost {
			verdict = "NO"
		}
		text := func(v float64) string { return strconv.FormatFloat(v, 'f', -1, 64) + " " + t.unit }
		rows = append(rows, []string{t.what, text(t.got), text(t.atMost), text(t.aim), verdict})
	}
	a.Table([]string{"figure", "measured", "at most", "aim", "holds"}, rows)
}
