package trials

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"os"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/platform/usage"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/lab/figures"
	"github.com/sheafgrid/sheaf/lab/system"
)

// trial is one run of a command. It is written like a test: must ends it with an error, problem notes a broken promise
// and goes on, and record reports a figure. Only the goroutine that conduct calls may use must outside of attempt.
type trial struct {
	*terminal.Terminal
	exitCode int            // after a problem
	figures  map[string]any // the last line of --json
	problems []string
	cleanups []func()
}

// conduct runs a trial, cleans up after it, and returns the command's error.
func conduct(a *terminal.Terminal, steps func(*trial)) error {
	t := &trial{Terminal: a, exitCode: terminal.ExitFailed, figures: map[string]any{}, problems: []string{}}
	defer func() {
		for _, cleanup := range slices.Backward(t.cleanups) {
			cleanup()
		}
	}()
	from, errFrom := usage.Now()
	if err := attempt(func() { steps(t) }); err != nil {
		return err
	}
	if to, err := usage.Now(); cmp.Or(errFrom, err) == nil {
		steal := figures.Optional(system.StealPercent(from, to))
		t.figures["steal_percent"] = steal
		figures.SaySteal(a, steal)
	}
	t.figures["ok"] = len(t.problems) == 0
	t.figures["problems"] = t.problems
	a.Print(t.figures)
	if len(t.problems) > 0 {
		return terminal.Told(t.exitCode)
	}
	return nil
}

// abort is the panic with which must leaves a trial's steps.
type abort struct{ err error }

// attempt calls f, and returns the error with which must has ended it, if any.
func attempt(f func()) (err error) {
	defer func() {
		switch p := recover().(type) {
		case nil:
		case abort:
			err = p.err
		default:
			panic(p)
		}
	}()
	f()
	return nil
}

// goAttempt is attempt in a goroutine of a group.
func goAttempt(g *errgroup.Group, f func()) {
	g.Go(func() error { return attempt(f) })
}

// must ends the trial if there is an error.
func must(err error) {
	if err != nil {
		panic(abort{err})
	}
}

// get is must for a call that also returns a value.
func get[T any](value T, err error) T {
	must(err)
	return value
}

// failf ends the trial with an error.
func failf(format string, args ...any) { must(fmt.Errorf(format, args...)) }

// cleanup has f called when the trial ends, before the functions that were registered earlier.
func (t *trial) cleanup(f func()) { t.cleanups = append(t.cleanups, f) }

// record reports a figure under its name in JSON. People also read what it means.
func (t *trial) record(name string, value any, meaning string) {
	if number, ok := value.(float64); ok {
		if math.IsNaN(number) || math.IsInf(number, 0) {
			failf("%s cannot be computed, because what it is compared with was measured as 0", name)
		}
		value = terminal.Round(number, 3)
	}
	t.figures[name] = value
	t.Say("  %-24s %10v  %s", name, value, meaning)
}

// problem notes a broken promise.
func (t *trial) problem(format string, args ...any) {
	t.problems = append(t.problems, fmt.Sprintf(format, args...))
	t.Say("PROBLEM: "+format, args...)
}

// sleep waits, or ends the trial if the command is interrupted.
func (t *trial) sleep(d time.Duration) {
	pace.Sleep(t.Context, d)
	must(context.Cause(t.Context))
}

// tempDir returns a new directory that lasts as long as the trial.
func (t *trial) tempDir() string {
	dir := get(os.MkdirTemp("", "sheaf-trial-"))
	t.cleanup(func() {
		if err := fsutil.RemoveAll(dir); err != nil {
			fmt.Fprintf(t.Stderr, "sheaf: %v\n", err)
		}
	})
	return dir
}

// timed returns how long f takes.
func timed(f func()) time.Duration {
	began := time.Now()
	f()
	return time.Since(began)
}

// medianOf measures something n times.
func medianOf(n int, measure func() float64) float64 {
	values := make([]float64, n)
	for i := range values {
		values[i] = measure()
	}
	return figures.Median(values)
}

// cpuOf returns the CPU time of a process, or 0 where the system does not say.
func cpuOf(pid int) time.Duration {
	u, _ := usage.Of(pid)
	return u.CPU
}
