// Package boincapp is what a BOINC client runs as a Sheaf project's application: it computes the attempts of one job in
// the sandbox, and leaves the reports that Sheaf's own client would send.
//
// It promises that no task runs that Sheaf's client would refuse, and no native program at all; that it stands still
// while BOINC's client says so, and ends with it; and that finished tasks and saved states outlive any end of the
// process, since they are in the slot before the client hears of them.
//
// Main owns one goroutine, which listens to the client. The package uses no network, and writes only to the slot and
// the project's folder, which is all that Debian's unit for BOINC allows.
package boincapp

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/addons/boinc/formats"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/sandbox"
)

// Exit codes. To BOINC, 0 means "done" only with the file of slot.finish; without it, the job is started again later.
const (
	exitOK      = 0
	exitFailed  = 1
	exitUsage   = 2
	exitAborted = 194 // BOINC's EXIT_ABORTED_BY_CLIENT
)

// codeRoom is the most bytes of machine code that are kept from job to job: a few builds of Python.
const codeRoom = 512 << 20

// Main runs the job of the slot that is the working directory, and returns the exit code. args is what follows
// boinc.Command. Once it has found the slot, it writes to the slot's stderr.txt in place of stderr.
func Main(ctx context.Context, args []string, stderr io.Writer) int {
	s, err := openSlot(ctx, ".")
	if errors.Is(err, fs.ErrNotExist) {
		fmt.Fprintf(stderr, "sheaf: %s is meant to be run by the BOINC client; to contribute this machine, run: sheaf client\n", formats.Command)
		return exitUsage
	}
	if err != nil {
		fmt.Fprintf(stderr, "sheaf: %v\n", err)
		return exitFailed
	}
	defer s.stderr.Close()
	log := slog.New(slog.NewTextHandler(s.stderr, nil))
	return s.conclude(run(ctx, s, args, log), log)
}

func run(ctx context.Context, s *slot, args []string, log *slog.Logger) error {
	unlock, err := s.lock(ctx, log)
	if err != nil {
		return err
	}
	defer unlock()
	job, err := s.job(ctx, args)
	if err != nil {
		return err
	}
	command, err := sandbox.ChildCommand()
	if err != nil {
		return err
	}
	l, err := openLink(s)
	if err != nil {
		return fmt.Errorf("connecting to the BOINC client: %w", err)
	}
	defer l.close()
	if err := l.poll(); err != nil { // no task begins while an order to stand still waits
		return interruption{err}
	}

	ctx, stop := context.WithCancelCause(ctx)
	var listener sync.WaitGroup
	listener.Go(func() { stop(pace.Every(ctx, pollEvery, l.poll)) })
	defer listener.Wait()
	defer stop(nil)

	w := &worker{slot: s, link: l, log: log, runner: sandbox.Runner{Command: command, Code: codeCache(s.project)}}
	if err := w.compute(ctx, job); ctx.Err() != nil {
		return interruption{context.Cause(ctx)}
	} else if err != nil {
		return err
	}
	return s.deliver(len(job.Attempts))
}

// codeCache returns the project's cache of machine code. The group may list its folder, because on macOS BOINC's client
// runs as another user and must count the files against the owner's disk limit. Tasks run even if that cannot be arranged.
func codeCache(project string) *sandbox.CodeCache {
	dir := filepath.Join(project, "code")
	_ = os.Mkdir(dir, 0o700)
	_ = os.Chmod(dir, 0o750)
	return sandbox.NewCodeCache(dir, codeRoom)
}

// interruption ends the process and not the job: the client has asked for it or is gone, or a signal came.
type interruption struct{ error }

// retryAfter is how long the client is asked to wait where the machine is in trouble that may pass.
const retryAfter = 10 * time.Minute

// conclude tells the client how the job ended, and returns the exit code.
func (s *slot) conclude(why error, log *slog.Logger) int {
	code := exitOK
	var err error
	switch i, interrupted := errors.AsType[interruption](why); {
	case interrupted && errors.Is(i.error, errAborted):
		log.Info("aborted")
		return exitAborted
	case interrupted:
		log.Info("stopped; will resume later", "why", i.error)
	case errors.Is(why, fsutil.ErrLocked):
		err = s.postpone(retryAfter, "Another process is still working on this task.")
	case fsutil.IsNoSpace(why):
		// Even without this file the client starts the job again, though at once.
		_ = s.postpone(retryAfter, "The disk is full. Free some space.")
	case why != nil:
		log.Error("the job cannot be computed", "error", why)
		code = exitFailed
		fallthrough
	default:
		err = s.finish(code)
	}
	if err != nil {
		log.Error("cannot report the job's outcome to the BOINC client", "error", err)
	}
	return code
}
