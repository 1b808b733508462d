// Package halt ends a process whose goroutines do not stop: it logs where they are, disconnects the process from the
// network, and exits.
//
// Nothing here waits indefinitely, not even for the log, which may be on the disk that hangs.
package halt

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path"
	"runtime/pprof"
	"strings"
	"time"
)

// ErrStuck is wrapped by the error of a function that returned although some of its goroutines are still blocked.
// The process must exit.
var ErrStuck = errors.New("shutdown did not finish")

// logTimeout is how long a process that is about to exit waits for its log.
const logTimeout = 2 * time.Second

// Run calls fn, which does all the work of the process, and stops waiting for it when timeout has passed after the end
// of ctx.
//
// If it stops waiting, or fn returns ErrStuck, Run shuts down every network socket of the process. Exiting is not
// enough: while the kernel holds one thread in disk I/O, all descriptors stay open, and peers and clients would wait
// on connections that nobody serves. The caller then has a moment to print the error before the process exits with
// status 1.
func Run(ctx context.Context, timeout time.Duration, fn func() error) error {
	ended := make(chan error, 1)
	go func() { ended <- fn() }()
	var err error
	select {
	case err = <-ended:
	case <-ctx.Done():
		select {
		case err = <-ended:
		case <-time.After(timeout):
			err = fmt.Errorf("%w within %s; check that the disk is responding", ErrStuck, timeout)
		}
	}
	if errors.Is(err, ErrStuck) {
		time.AfterFunc(logTimeout, func() { os.Exit(1) })
		shutDownSockets()
	}
	return err
}

// LogGoroutines logs the reason, and then one record for each group of goroutines that have the same stack.
func LogGoroutines(log *slog.Logger, reason string) {
	logged := make(chan struct{})
	go func() {
		defer close(logged)
		var profile strings.Builder
		_ = pprof.Lookup("goroutine").WriteTo(&profile, 1) // a strings.Builder does not fail
		_, groups, _ := strings.Cut(profile.String(), "\n")
		log.Error(reason + "; the stacks of all goroutines follow")
		for group := range strings.SplitSeq(strings.TrimSpace(groups), "\n\n") {
			count, _, _ := strings.Cut(group, " ")
			log.Error("goroutines", "count", count, "stack", oneLine(group))
		}
	}()
	select {
	case <-logged:
	case <-time.After(logTimeout):
	}
}

// oneLine joins the frames of a stack, which a profile lists as "# address function+offset file:line".
func oneLine(stack string) string {
	var frames []string
	for line := range strings.Lines(stack) {
		if f := strings.Fields(line); len(f) >= 4 && f[0] == "#" && f[1] != "labels:" {
			function, _, _ := strings.Cut(f[2], "+")
			frames = append(frames, path.Base(function)+" "+path.Base(f[len(f)-1]))
		}
	}
	return strings.Join(frames, " < ")
}
