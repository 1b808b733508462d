package sandbox

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"time"
)

// How much of a child's standard error an error quotes, in bytes: of its beginning, and of its end.
const (
	stderrFirst = 1 << 10
	stderrTail  = 7 << 10
)

// process is a running child: what its parent can do with it.
type process struct {
	requests *os.File // its standard input
	replies  *os.File // its standard output
	stderr   tail

	cmd    *exec.Cmd
	mu     sync.Mutex
	waited bool          // its number may belong to another process by now
	done   chan struct{} // closed when it is gone
}

// startProcess runs a command as a child that is limited from its birth. enter may say more about how it is born.
func startProcess(command []string, enter ...func(*exec.Cmd)) (*process, error) {
	if len(command) == 0 {
		return nil, errors.New("sandbox: no command to run itself with")
	}
	stdin, requests, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	widen(requests)
	replies, stdout, err := os.Pipe()
	if err != nil {
		return nil, errors.Join(err, stdin.Close(), requests.Close())
	}
	p := &process{requests: requests, replies: replies, done: make(chan struct{})}
	p.cmd = exec.Command(command[0], command[1:]...)
	p.cmd.Env = []string{} // on Windows os/exec adds what every process needs
	p.cmd.Stdin, p.cmd.Stdout, p.cmd.Stderr = stdin, stdout, &p.stderr
	p.cmd.WaitDelay = time.Second
	prepare(p.cmd)
	for _, f := range enter {
		f(p.cmd)
	}
	started := make(chan error, 1)
	go p.run(started)
	err = <-started
	err = errors.Join(err, stdin.Close(), stdout.Close())
	if err != nil {
		p.end()
		return nil, fmt.Errorf("starting the sandbox process: %w", err)
	}
	return p, nil
}

// run starts the child and waits, on one thread: Linux ends the child with the thread that started it.
func (p *process) run(started chan<- error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	defer close(p.done)
	err := p.cmd.Start()
	started <- err
	if err == nil {
		_ = p.cmd.Wait() // ProcessState says how it ended
		p.mu.Lock()
		p.waited = true
		p.mu.Unlock()
	}
}

// kill ends the child and unblocks whoever reads from it or writes to it.
func (p *process) kill() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.waited && p.cmd.Process != nil {
		_ = killGroup(p.cmd.Process) // it may be dead already
	}
	_ = p.replies.Close()
	_ = p.requests.Close()
}

// halt stops the child, or lets it go on.
func (p *process) halt(stop bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.waited {
		_ = haltGroup(p.cmd.Process, stop) // it may be dead already
	}
}

// usage is what the child takes of the machine, if the system tells.
func (p *process) usage() (usage, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.waited {
		return usage{}, false
	}
	u, err := usageOf(p.cmd.Process)
	return u, err == nil
}

// end kills the child if need be and returns when it is gone.
func (p *process) end() {
	p.kill()
	<-p.done
}

// state says how a child that is gone ended, with the end of what it wrote to standard error.
func (p *process) state() string {
	text := p.cmd.ProcessState.String()
	if said := p.stderr.text(); said != "" {
		text += "; it said: " + said
	}
	return text
}

// ErrNoMemory comes with ErrChildDied where the system refused the child more memory.
var ErrNoMemory = errors.New("it ran out of memory")

// noMemory matches the last words of Go's runtime, of space.Allocate and of wasmtime in that case.
var noMemory = regexp.MustCompile(`out of memory|cannot allocate memory|memory allocation of \d+ bytes failed`)

// death is the error about a child that is gone and gave no answer. Where memory ran out, a stack trace tells nothing.
func (p *process) death() error {
	if noMemory.MatchString(p.stderr.text()) {
		return fmt.Errorf("%w: %w", ErrChildDied, ErrNoMemory)
	}
	return fmt.Errorf("%w: %s", ErrChildDied, p.state())
}

// cpu is the processor time that a child that is gone took.
func (p *process) cpu() time.Duration {
	return p.cmd.ProcessState.UserTime() + p.cmd.ProcessState.SystemTime()
}

// tail keeps the beginning and the end of a text: a Go program that crashes says there why, and where.
type tail struct {
	mu    sync.Mutex
	first []byte // up to stderrFirst bytes
	last  []byte // up to stderrTail bytes behind them
	cut   bool   // something between them is missing
}

func (t *tail) Write(b []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	n := min(len(b), stderrFirst-len(t.first))
	t.first = append(t.first, b[:n]...)
	t.last = append(t.last, b[n:]...)
	if over := len(t.last) - stderrTail; over > 0 {
		t.last = append(t.last[:0], t.last[over:]...)
		t.cut = true
	}
	return len(b), nil
}

// text is what was kept, fit to be shown.
func (t *tail) text() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	between := ""
	if t.cut {
		between = "\n...\n"
	}
	return strings.TrimSpace(cleanText(string(t.first) + between + string(t.last)))
}

// The parent looks at its child twice a second. A program meets its own limits in the engine, and the process those of
// the system; this holds what has got past both, and on macOS, which limits no process's memory, past one.
const (
	lookEvery  = 500 * time.Millisecond
	maxThreads = 100 // ten serve any program
)

// usage is what a process takes of the machine.
type usage struct {
	memory  uint64 // resident, in bytes
	threads int
}

// watch calls exceeded, once, when the child has too much memory or too many threads. It looks until ctx ends.
func watch(ctx context.Context, p *process, memory uint64, exceeded func(error)) {
	ticker := time.NewTicker(lookEvery)
	defer ticker.Stop()
	for {
		u, ok := p.usage()
		switch {
		case !ok:
		case u.memory > memory:
			exceeded(fmt.Errorf("%w: %d MiB of memory, allowed are %d", ErrOutgrown, u.memory>>20, memory>>20))
			return
		case u.threads > maxThreads:
			exceeded(fmt.Errorf("%w: %d threads, allowed are %d", ErrOutgrown, u.threads, maxThreads))
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
	}
}

// What a program of Sheaf's starts itself again as, to run a program of others.
const (
	childArgument          = "sandbox-child"
	unmeteredChildArgument = "sandbox-child-unmetered" // for measurements alone: nothing stops a program in it
)

// Child is what a process does that was started so, or nil. Ask before building a command line: that would take a third
// of the time in which a program starts.
func Child(args []string) func(io.Reader, io.Writer) int {
	if len(args) != 1 {
		return nil
	}
	switch args[0] {
	case childArgument:
		return ChildMain
	case unmeteredChildArgument:
		return UnmeteredChildMain
	}
	return nil
}

// ChildCommand runs this binary again as the child that a task runs in, for Runner.Command.
func ChildCommand() ([]string, error) { return childCommand(childArgument) }

// UnmeteredChildCommand does so without counting instructions.
func UnmeteredChildCommand() ([]string, error) { return childCommand(unmeteredChildArgument) }

func childCommand(argument string) ([]string, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("finding this program's own file, to run tasks in a process of their own: %w", err)
	}
	return []string{self, argument}, nil
}
