//go:build !js

package sandbox

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/sheafgrid/sheaf/internal/sandbox/child"
	"github.com/sheafgrid/sheaf/task"
)

// ChildMain is the child's side: what Runner.Command runs calls it with its standard input and output, and exits with
// the result. It limits the whole process, for good.
func (x Extensions) ChildMain(stdin io.Reader, stdout io.Writer) int {
	signal.Ignore(syscall.SIGPIPE) // a pipe that nobody reads is an error, not a silent end
	switch stage := os.Getenv(child.StageVariable); {
	case stage == child.StageSupervisor:
		code := x.serve(stdin, stdout, (*session).serveNative)
		if code == 0 {
			time.Sleep(time.Minute) // it listens for SIGTERM until the parent kills it; see stopGuard
		}
		return code
	case stage == child.StageLauncher && x.Native != nil:
		return x.Native.Launch()
	}
	return x.serve(stdin, stdout, meteredModule)
}

// process is a running child: what its parent can do with it.
type process struct {
	requests *os.File // its standard input
	replies  *os.File // its standard output
	stderr   tail

	cmd    *exec.Cmd
	mu     sync.Mutex
	waited bool          // its number may belong to another process by now
	done   chan struct{} // closed when it is gone

	halted   bool          // see halt
	haltedAt time.Time     // when halt was last called
	stood    time.Duration // how long it had been halted until then
	saving   bool          // see beginSave
	ending   bool          // see hurrySave
}

// start starts a child that may use the given bytes of memory. ended kills the child, and releases its cgroup.
func (r *run) start(memory uint64) (p *process, ended func(), err error) {
	enter, leave := func(*exec.Cmd) {}, func() {}
	if r.Group != nil {
		enter, leave, err = r.Group.Add(memory, child.ThreadLimit(r.Meter, r.Setup.Cores()))
		if err != nil {
			return nil, nil, fmt.Errorf("sandbox: %w", err)
		}
	}
	p, err = launch(r.Command, child.Options{Mode: r.mode, Memory: memory}, enter, r.urge, r.configure)
	if err != nil {
		leave()
		if r.native() {
			err = r.Native.ExplainStart(err)
		}
		return nil, nil, err
	}
	if !r.eager() {
		child.LowerPriority(p.cmd.Process)
	}
	return p, func() {
		p.end()
		leave()
	}, nil
}

// sharedVariable tells a child that it has inherited a translation, open for reading only.
const sharedVariable = "SHEAF_TRANSLATION"

// compilerThreads is the variable that tells wasmtime how many threads to compile on.
const compilerThreads = "RAYON_NUM_THREADS"

// configure gives a child the namespaces, files and environment variables that this run needs.
func (r *run) configure(cmd *exec.Cmd) {
	set := func(name string, value any) { cmd.Env = append(cmd.Env, fmt.Sprint(name, "=", value)) }
	if r.native() {
		r.Native.Prepare(cmd, r.Image)
	}
	for n, file := range r.diskFiles() {
		set(fmt.Sprint(child.InputVariable, n), file)
	}
	if r.shared != nil {
		set(sharedVariable, 1)
		cmd.ExtraFiles = []*os.File{r.shared}
	}
	if r.offersCard() {
		set(cardVariable, 1)
	}
	// A large module is compiled on several cores if a user is waiting for it. A volunteer's task gets one core.
	if r.Eager && r.Engine == EngineWasmtime && r.compilesLong() {
		const most = 8 // each thread takes address space
		set(compilerThreads, min(runtime.GOMAXPROCS(0), most))
	}
	if name := r.kernelsName(); name != "" {
		set(KernelsVariable, name)
	}
}

var (
	errNoCommand = errors.New("sandbox: no command is configured to start the sandbox process")
	errLaunch    = errors.New("starting the sandbox process")
)

// launch starts a command as a sandbox process. The enter functions may adjust the command first.
func launch(command []string, options child.Options, enter ...func(*exec.Cmd)) (*process, error) {
	if len(command) == 0 {
		return nil, errNoCommand
	}
	stdin, requests, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	child.WidenPipe(requests)
	replies, stdout, err := os.Pipe()
	if err != nil {
		return nil, errors.Join(err, stdin.Close(), requests.Close())
	}
	p := &process{requests: requests, replies: replies, done: make(chan struct{})}
	p.cmd = exec.Command(command[0], command[1:]...)
	p.cmd.Env = []string{} // on Windows os/exec adds what every process needs
	p.cmd.Stdin, p.cmd.Stdout, p.cmd.Stderr = stdin, stdout, &p.stderr
	p.cmd.WaitDelay = time.Second
	child.Prepare(p.cmd)
	for _, f := range enter {
		f(p.cmd)
	}
	started := make(chan error, 1)
	go p.run(options, started)
	err = <-started
	err = errors.Join(err, stdin.Close(), stdout.Close())
	if err != nil {
		p.end()
		return nil, fmt.Errorf("%w: %w", errLaunch, err)
	}
	return p, nil
}

// startChild is a variable so that tests can play a system that refuses a protection.
var startChild = child.Start

// run starts the child and waits, on one thread: Linux ends the child with the thread that started it.
func (p *process) run(options child.Options, started chan<- error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	defer close(p.done)
	running, err := startChild(p.cmd, options)
	for _, sentence := range running.Missing {
		refusedProtections.Store(sentence, true)
	}
	started <- err
	if err == nil {
		_ = running.Wait() // ProcessState says how it ended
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
		child.Kill(p.cmd.Process)
	}
	_ = p.replies.Close()
	_ = p.requests.Close()
}

// halt stops the child, or lets it go on.
func (p *process) halt(stop bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stood, p.haltedAt, p.halted = p.standstill(), time.Now(), stop
	p.signal()
}

// standstill returns how long the child has been halted in all. The caller holds mu.
func (p *process) standstill() time.Duration {
	if p.halted {
		return p.stood + time.Since(p.haltedAt)
	}
	return p.stood
}

// signal makes the child stop or run, as its fields say. The caller holds mu.
func (p *process) signal() {
	switch {
	case p.waited:
	case p.saving && (!p.halted || p.ending):
		child.Wake(p.cmd.Process)
	default:
		_ = child.Pause(p.cmd.Process, p.halted) // it may be dead already
	}
}

// beginSave pauses a native program until end is called. Meanwhile, halt affects only its supervisor. end returns how long
// the supervisor could work.
func (p *process) beginSave() (end func() time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.waited {
		_ = child.Pause(p.cmd.Process, true)
	}
	p.saving = true
	p.signal()
	began, stood := time.Now(), p.standstill()
	return func() time.Duration {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.saving = false
		p.signal()
		return time.Since(began) - (p.standstill() - stood)
	}
}

// hurrySave lets saves proceed even while the child is halted, because it is about to be killed.
func (p *process) hurrySave() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ending = true
	p.signal()
}

// usage is what the child takes of the machine, if the system tells.
func (p *process) usage() (child.Stat, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.waited {
		return child.Stat{}, false
	}
	return child.StatOf(p.cmd.Process)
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
		text += "; stderr: " + said
	}
	return text
}

// noMemory matches the last words of Go's runtime, of exitWithoutMemory and of wasmtime in that case.
var noMemory = regexp.MustCompile(`out of memory|cannot allocate memory|memory allocation of \d+ bytes failed`)

// death is the error about a child that is gone and gave no answer. Where memory ran out, a stack trace tells nothing.
func (p *process) death() error {
	if noMemory.MatchString(p.stderr.text()) {
		return fmt.Errorf("%w: %w", ErrChildDied, ErrNoMemory)
	}
	return fmt.Errorf("%w: %s", ErrChildDied, p.state())
}

// terminated reports whether a child that is gone was ended by SIGTERM.
func (p *process) terminated() bool {
	status, _ := p.cmd.ProcessState.Sys().(syscall.WaitStatus)
	return status.ExitStatus() == child.ExitTerminated || status.Signaled() && status.Signal() == syscall.SIGTERM
}

// cpu is the processor time that a child that is gone took.
func (p *process) cpu() time.Duration {
	return p.cmd.ProcessState.UserTime() + p.cmd.ProcessState.SystemTime()
}

// resident is the most memory that it held, in bytes; 0 if that is not known.
func (p *process) resident() uint64 { return child.PeakMemory(p.cmd.ProcessState) }

// How much of a child's standard error an error quotes, in bytes: of its beginning, and of its end.
const (
	stderrFirst = 1 << 10
	stderrTail  = 7 << 10
)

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
	return strings.TrimSpace(task.CleanText(string(t.first) + between + string(t.last)))
}

// yield is never called: outside a browser, the heartbeat has a thread of its own.
func yield() {}

// runResident is never called: outside a browser, large modules go through the CodeCache.
func (run) runResident(context.Context) (Outcome, error) { return Outcome{}, ErrEngine }
