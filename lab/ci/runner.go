//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

const (
	checkTimeout  = 4 * time.Hour // the large Python runtimes take up to half of that
	cleanUpTime   = 30 * time.Second
	progressEvery = 2 * time.Minute
	shownLines    = 200 // of a check's output
	firstPort     = 7800
	portsPerCheck = 10
)

// runner carries out one run.
type runner struct {
	options
	tree  *tree
	began time.Time
	built string // the directory for what several checks share

	mu  sync.Mutex // guards out
	out io.Writer
}

func (r *runner) say(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	fmt.Fprintf(r.out, "=== %s  %s\n", clock(time.Since(r.began)), fmt.Sprintf(format, args...))
}

// runAll runs the checks that are due: most of them side by side, and then those that must run alone.
func (r *runner) runAll(ctx context.Context, checks []*check) error {
	lock, err := r.lock()
	if err != nil {
		return err
	}
	defer lock.Close()
	if r.built, err = os.MkdirTemp("", "sheaf-ci-"); err != nil {
		return err
	}
	defer os.RemoveAll(r.built)
	if err := os.Chmod(r.built, 0o755); err != nil { // some checks run programs as other users
		return err
	}
	for k, c := range checks {
		c.port = firstPort + k*portsPerCheck
		if c.state == due {
			_ = os.Remove(r.recordPath(c)) // an earlier pass, if there is one, must not hide a failure or an interruption
		}
	}
	r.began = time.Now()
	r.say("checking %s: %d checks to run, %d to reuse", r.tree.commit, len(named(checks, due)), len(named(checks, reused)))

	var running sync.WaitGroup
	lanes := newLanes(r.lanes, 0)
	if r.lanes <= 0 {
		lanes = newLanes(max(2, runtime.NumCPU()/2), 1)
	}
	for _, c := range checks {
		if c.state == due && !c.alone {
			lanes.enter()
			running.Go(func() {
				r.runCheck(ctx, c)
				lanes.leave()
			})
		}
	}
	running.Wait()
	for _, c := range checks {
		if c.state == due && c.alone {
			r.runCheck(ctx, c)
		}
	}
	return nil
}

// lock keeps other runs out until the file is closed, since checks share tools, logs and the machine.
func (r *runner) lock() (*os.File, error) {
	if err := os.MkdirAll(r.cache, 0o755); err != nil {
		return nil, err
	}
	dir, err := os.Open(r.cache)
	if err == nil && syscall.Flock(int(dir.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) != nil {
		dir.Close()
		return nil, fmt.Errorf("another run is using %s; wait for it, or interrupt it", r.cache)
	}
	return dir, err
}

// workDir returns the directory for a check's log and other output, which stays until the check runs again.
func (r *runner) workDir(c *check) string { return filepath.Join(r.cache, "logs", c.part, c.name) }

// lines returns the lines of a file that a check may have written.
func (r *runner) lines(c *check, name string) []string {
	text, _ := os.ReadFile(filepath.Join(r.workDir(c), name))
	return strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' })
}

func (r *runner) tail(c *check, count int) string {
	lines := r.lines(c, "log")
	return strings.Join(lines[max(0, len(lines)-count):], "\n")
}

func (r *runner) runCheck(ctx context.Context, c *check) {
	if ctx.Err() != nil || r.tree.touched() != "" {
		return
	}
	r.say("%s started", c)
	began := time.Now()
	cpu, err := r.execute(ctx, c)
	if ctx.Err() != nil {
		return
	}
	versions := toolVersions{}
	for _, command := range r.lines(c, "tools") {
		if versions.ask(command) == "" && err == nil {
			err = fmt.Errorf("%s prints no version", command)
		}
	}
	if name := r.tree.touched(); name != "" {
		r.say("%s does not count, because %s changed during the run", c, name)
		return
	}
	tests := slices.Compact(slices.Sorted(slices.Values(r.lines(c, "tests"))))
	c.record = record{Key: c.key, Commit: r.tree.commit, Took: time.Since(began), CPU: cpu, Tools: versions, Tests: tests}
	if err == nil {
		err = r.save(c)
	}
	if err != nil {
		c.state = failed
		r.say("%s FAILED: %v\n%s\nThe whole log is %s/log", c, err, r.tail(c, shownLines), r.workDir(c))
		return
	}
	c.state = passed
	r.say("%s passed in %s\n%s", c, clock(c.record.Took), r.tail(c, shownLines))
}

// execute runs a check's function, and returns the CPU time that it took.
func (r *runner) execute(ctx context.Context, c *check) (time.Duration, error) {
	work := r.workDir(c)
	if err := errors.Join(os.RemoveAll(work), os.MkdirAll(work, 0o755)); err != nil {
		return 0, err
	}
	log, err := os.Create(filepath.Join(work, "log"))
	if err != nil {
		return 0, err
	}
	defer log.Close()
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", checkScript, c.part, c.name)
	cmd.Env = append(os.Environ(), "BUILT="+r.built, "OUTPUT="+work, fmt.Sprint("FRESH=", r.fresh), fmt.Sprint("PORT=", c.port))
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	cmd.WaitDelay = cleanUpTime
	if err := cmd.Start(); err != nil {
		return 0, err
	}
	defer endGroup(cmd.Process.Pid)
	done := make(chan error)
	go func() { done <- cmd.Wait() }()
	for {
		select {
		case err := <-done:
			return cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime(), errors.Join(ctx.Err(), err)
		case <-time.After(progressEvery):
			r.say("%s is running: %.100s", c, r.tail(c, 1))
		}
	}
}

// endGroup stops what a check has left running. The processes first get time to unmount their disks.
func endGroup(id int) {
	err := syscall.Kill(-id, syscall.SIGTERM)
	for deadline := time.Now().Add(cleanUpTime); err == nil && time.Now().Before(deadline); err = syscall.Kill(-id, 0) {
		time.Sleep(50 * time.Millisecond)
	}
	if err == nil {
		_ = syscall.Kill(-id, syscall.SIGKILL) // they may have ended just now
	}
}
