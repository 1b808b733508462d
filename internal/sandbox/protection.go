//go:build !js

package sandbox

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/sheafgrid/sheaf/internal/sandbox/child"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/task"
)

// Protection describes what the operating system would deny to a program that escaped from WebAssembly. It records
// what a sandbox process tried on this machine, not what the system promises.
type Protection struct {
	Method   string   // the isolation that tasks use, such as "seccomp and Landlock"
	Missing  []string // a sentence for each part of the isolation that is unavailable; may contain paths
	verdicts [child.Attempts]child.Verdict
}

// Attempt is something forbidden that a sandbox process tried.
type Attempt struct {
	Action  string
	Verdict child.Verdict
}

// Attempts lists the evidence.
func (p Protection) Attempts() []Attempt {
	return []Attempt{
		{"reading a file", p.verdicts[child.TryRead]},
		{"changing a file", p.verdicts[child.TryWrite]},
		{"connecting to a local port", p.verdicts[child.TryConnect]},
		{"allocating too much memory", p.verdicts[child.TryMemory]},
	}
}

// Holds reports whether files and the network are out of reach. Memory does not count, because the parent watches it.
func (p Protection) Holds() bool {
	v := p.verdicts
	return v[child.TryRead] == child.Blocked && v[child.TryWrite] == child.Blocked && v[child.TryConnect] == child.Blocked
}

// complete reports whether every attempt had a clear result.
func (p Protection) complete() bool { return !slices.Contains(p.verdicts[:], child.Untested) }

// ineffective reports whether the file was reached, and no access to it or to the port was blocked.
func (p Protection) ineffective() bool {
	file := []child.Verdict{p.verdicts[child.TryRead], p.verdicts[child.TryWrite]}
	return slices.Contains(file, child.Allowed) && !slices.Contains(file, child.Blocked) && p.verdicts[child.TryConnect] != child.Blocked
}

// Advice tells the machine's owner what a gap in the isolation means. It is empty if there is none.
func (p Protection) Advice() string {
	switch {
	case !p.Holds():
		return "WebAssembly still confines every task, but this system may not stop one that exploits a bug in the engine. Allow only projects that you trust."
	case p.verdicts[child.TryMemory] != child.Blocked:
		return "Sheaf itself checks each task's memory twice a second, and stops a task that uses too much."
	}
	return ""
}

// String summarizes the evidence in one line, without personal data.
func (p Protection) String() string {
	parts := []string{p.Method}
	for _, a := range p.Attempts() {
		parts = append(parts, fmt.Sprint(a.Action, ": ", a.Verdict))
	}
	return strings.Join(parts, "; ")
}

// Protection tests the isolation that this runner's tasks get, unless that has been done. An error means that not even
// a trivial task runs.
func (r Runner) Protection(ctx context.Context) (Protection, error) {
	return r.chooser().protection(ctx)
}

// trialTime limits each of the two children that examine starts.
const trialTime = time.Minute

// trialModule grows its memory by a page, and writes to that page.
const trialModule = "\x00asm\x01\x00\x00\x00" +
	"\x01\x04\x01\x60\x00\x00\x03\x02\x01\x00" + // one function without parameters or results
	"\x05\x03\x01\x00\x01" + // one page of memory
	"\x07\x13\x02\x06memory\x02\x00\x06_start\x00\x00" +
	"\x0a\x0f\x01\x0d\x00\x41\x80\x80\x04\x41\x01\x40\x00\x36\x02\x00\x0b" // i32.store(65536, memory.grow(1))

// examine runs a trivial task and a probe in a mode. It returns an error if the task cannot run.
func (r Runner) examine(ctx context.Context, mode child.Mode) (Protection, error) {
	if len(r.Command) == 0 {
		return Protection{}, errNoCommand
	}
	if err := mode.SetUp(r.Command[0]); err != nil {
		return Protection{}, err
	}
	trial := run{Runner: r, mode: mode, order: order{Request: Request{
		Module: []byte(trialModule), Meter: wasm.BaseMeter,
		Limits: task.Limits{Work: 1e9, Memory: 2 * task.WasmPage, Wall: task.Millis(trialTime / time.Millisecond)},
	}}}
	o, err := trial.runModule(ctx)
	if err != nil {
		return Protection{}, err
	}
	if o.Exit != 0 {
		return Protection{}, fmt.Errorf("a test program failed: %s", o.Exit)
	}
	p, err := r.probe(ctx, mode)
	if err != nil {
		p.Missing = append(p.Missing, fmt.Sprintf("The isolation test did not finish: %v.", err))
	}
	p.Method = mode.String()
	if o.Landlock > 0 {
		p.Method += " and Landlock"
	}
	if runtime.GOOS == "linux" && o.Landlock < EnoughLandlock {
		p.Missing = append(p.Missing, "Landlock, the second layer of isolation, is disabled or incomplete. It needs Linux 6.7 or later.")
	}
	return p, context.Cause(ctx)
}

// probe creates a file and a loopback port, and has an isolated child try to reach them.
func (r Runner) probe(ctx context.Context, mode child.Mode) (result Protection, err error) {
	ctx, cancel := context.WithTimeout(ctx, trialTime)
	defer cancel()
	file, err := os.CreateTemp("", "sheaf-isolation-*")
	if err != nil {
		return result, err
	}
	_ = file.Close() // it is empty
	defer os.Remove(file.Name())
	listener, err := net.ListenTCP("tcp4", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return result, err
	}
	defer listener.Close()
	p, err := launch(r.Command, child.Options{Mode: mode, Memory: child.ProbeMemory}, r.urge, func(cmd *exec.Cmd) {
		cmd.Env = append(cmd.Env, child.ProbeEnv(file.Name(), listener.Addr().(*net.TCPAddr).Port))
	})
	if err != nil {
		return result, err
	}
	defer context.AfterFunc(ctx, p.kill)()
	reply, err := io.ReadAll(io.LimitReader(p.replies, child.Attempts))
	p.end()
	if len(reply) == child.TryConnect && killedBySeccomp(p.cmd.ProcessState) {
		reply = append(reply, byte(child.Blocked))
	}
	if len(reply) > child.TryConnect && reply[child.TryConnect] == byte(child.TimedOut) {
		reply[child.TryConnect] = byte(explainTimeout(ctx, listener))
	}
	for i, b := range reply {
		if b > byte(child.Allowed) {
			return Protection{}, ErrBadReply
		}
		result.verdicts[i] = child.Verdict(b)
	}
	if len(reply) < child.Attempts {
		return result, errors.Join(err, p.death())
	}
	return result, nil
}

// explainTimeout finds out whether isolation made a child's connection time out. If so, this process can reach the
// port, and its connection is the first to arrive there.
func explainTimeout(ctx context.Context, listener net.Listener) child.Verdict {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	defer context.AfterFunc(ctx, func() { _ = listener.Close() })()
	own, err := new(net.Dialer).DialContext(ctx, "tcp4", listener.Addr().String())
	if err != nil {
		return child.Untested
	}
	defer own.Close()
	first, err := listener.Accept()
	if err != nil {
		return child.Untested
	}
	defer first.Close()
	if first.RemoteAddr().String() != own.LocalAddr().String() {
		return child.Untested // it may be the child's, or another program's
	}
	return child.Blocked
}

func killedBySeccomp(s *os.ProcessState) bool {
	const sigsys = 31 // package syscall lacks the name on Windows
	return runtime.GOOS == "linux" && s.Sys().(syscall.WaitStatus).Signal() == sigsys
}
