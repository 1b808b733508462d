package sandbox

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/internal/gpu"
)

// inBrowser: children are workers, and the browser's engine runs the programs. What a browser cannot have is left out
// of its client where this stands.
const inBrowser = runtime.GOOS == "js"

// Runner runs programs. It holds no state: one Runner may run many at a time.
type Runner struct {
	// Command runs this binary again so that it calls ChildMain: its absolute path, and arguments.
	Command []string

	// Engine is what runs the programs. The zero value is the fastest that this binary has. Where wasmtime may not
	// reserve its address space (ulimit -v), wazero takes its place.
	Engine Engine

	// Kernels names the code that multiplies matrices (matrix.Named). The outcome does not depend on it. Where it is
	// empty, KernelsVariable decides, or else the fastest is taken.
	Kernels string

	// Card, where it is not nil, lends programs a graphics card for their products. The outcome does not depend on it.
	Card *gpu.Lender

	// Eager is for programs that somebody waits for: on Linux, the rest of the machine does not go first.
	Eager bool

	// Group, where it is not nil, has the kernel hold each child to its memory and its threads.
	Group *Group

	// Code, where it is not nil, keeps machine code from one run to the next.
	Code *CodeCache

	// Images, where it is not nil, unpacks images for requests that do not bring theirs.
	Images *Images

	// Compiling, where it is not nil, is called before a program is compiled for which that takes seconds.
	Compiling func()
}

// Run runs one program in a child process and returns its outcome, or one of this package's errors. It calls
// onProgress, if there is one, when the program begins and about once a second. When ctx ends, or the task's time has
// passed, the child is killed at once. When Run returns, the child is gone.
func (r Runner) Run(ctx context.Context, q Request, onProgress func(Progress)) (Outcome, error) {
	if err := errors.Join(q.check(), q.checkPlatform()); err != nil {
		return Outcome{}, err
	}
	q.Inputs = slices.Clone(q.Inputs) // one of them may hang in a read for longer than this call lasts
	if q.native() {
		return r.runNative(ctx, q, onProgress)
	}
	if r.Engine == EngineWasmtime && !hasSpace(spaceNeed(&q, r.Engine, q.moduleSize())) {
		r.Engine = EngineCompiler
	}
	q.Digest = q.digest()
	o, err := r.resume(ctx, q, onProgress)
	if errors.Is(err, errTranslation) {
		q.recompile = true
		o, err = r.resume(ctx, q, onProgress)
	}
	if errors.Is(err, errRehearsed) {
		q.rehearsed = true
		return r.resume(ctx, q, onProgress)
	}
	return o, err
}

// resume runs a module from its checkpoint, if it has one that serves.
func (r Runner) resume(ctx context.Context, q Request, onProgress func(Progress)) (Outcome, error) {
	if q.Checkpoint == nil {
		return r.run(ctx, q, nil, nil, onProgress)
	}
	k := newKeeper(&q)
	defer k.drop()
	q.every, q.passed = k.Every, k.Passed != nil
	defer k.Passed.drop()
	state, size, err := k.open()
	if err != nil {
		return Outcome{}, err
	}
	q.state = size
	o, err := r.run(ctx, q, k, state, onProgress)
	if errors.Is(err, ErrCheckpoint) {
		if err := k.refuse(err); err != nil {
			return Outcome{}, err
		}
		q.state = 0
		return r.run(ctx, q, k, nil, onProgress)
	}
	if err == nil && k.Passed != nil {
		k.Passed.prune(&o.Trail)
	}
	return o, err
}

// run runs a program from a state that k opened, or from its beginning. It closes state.
func (r Runner) run(ctx context.Context, q Request, k *keeper, state *os.File, onProgress func(Progress)) (Outcome, error) {
	if state != nil {
		defer state.Close()
	}
	ended, err := r.prepare(ctx, &q)
	var o Outcome
	if err == nil {
		o, err = r.runChild(ctx, q, k, state, onProgress)
	}
	ended(err)
	return o, err
}

// runChild starts a child, and gives it a request that has its module or its translation.
func (r Runner) runChild(ctx context.Context, q Request, k *keeper, state *os.File, onProgress func(Progress)) (Outcome, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	wall := startWall(time.Duration(q.Limits.Wall)*time.Millisecond, func() { cancel(ErrWallLimit) })
	defer wall.end()
	if ctx.Err() != nil {
		return Outcome{}, fmt.Errorf("sandbox: %w", context.Cause(ctx))
	}
	defer r.allowCompiling(&q, wall)()
	memory := memoryNeed(&q, q.moduleSize())
	if q.native() {
		memory = nativeNeed(&q)
	}
	p, ended, err := r.start(ctx, &q, memory, wall)
	if err != nil {
		return Outcome{}, err
	}
	defer ended()
	defer context.AfterFunc(ctx, p.kill)()
	defer q.Hold.over(p, wall)()
	go watch(ctx, p, memory, cancel)
	if q.native() && q.Hold != nil {
		go q.Hold.insist(ctx, p)
	}

	sent := make(chan error, 1)
	go func() { sent <- send(p, &q, r.Engine, state) }()
	feeding, endFeed := context.WithCancel(ctx)
	fed, feed := make(chan error, 1), newFeed(&q)
	go func() { fed <- feed.run(feeding, p, wall) }()
	o, err := receiveOutcome(p.replies, &q, feed, k, onProgress)
	p.end()
	feed.end()
	endFeed()
	inputErr := <-fed
	if !errors.Is(inputErr, ErrInput) {
		select {
		case inputErr = <-sent:
		case <-ctx.Done(): // an input may hang for as long as it likes
		}
	}
	switch {
	case err == nil:
		o.CPU, o.Resident = p.cpu(), p.resident()
		return o, nil
	case ctx.Err() != nil:
		return Outcome{}, fmt.Errorf("sandbox: %w", context.Cause(ctx))
	case errors.Is(inputErr, ErrInput):
		return Outcome{}, inputErr
	case errors.Is(err, errEnded):
		err = p.death()
	}
	return Outcome{}, err
}

// prepare gives a request the translation that Code has, or else its module, and has the child's translation kept. The
// caller tells how the run ended, also after an error of prepare's.
func (r Runner) prepare(ctx context.Context, q *Request) (ended func(error), err error) {
	if r.Code == nil || len(r.Command) == 0 {
		return func(error) {}, q.load()
	}
	key, err := codeKey(q.Digest, q.Meter, r.Engine, r.Command[0])
	if err != nil {
		return func(error) {}, q.load() // starting the child will say why
	}
	var f *os.File
	done := func() {}
	if !q.recompile {
		f, done = r.Code.await(ctx, key, q.Hold)
	}
	if f == nil {
		q.wanted, q.keep = true, func(made []byte) {
			defer done()
			if len(made) > 0 {
				r.Code.put(key, made)
			}
		}
		return func(error) { done() }, q.load()
	}
	done()
	return func(err error) {
		_ = f.Close() // it was only read
		if errors.Is(err, ErrChildDied) || errors.Is(err, ErrEngine) || errors.Is(err, ErrBadReply) {
			r.Code.drop(key) // it may be the cause
		}
	}, q.take(f)
}

// take puts a kept translation in the module's place.
func (r *Request) take(f *os.File) (err error) {
	r.prepared = true
	if sharesFiles {
		r.shared = f
		return nil
	}
	r.Stored = nil
	if r.Module, err = os.ReadFile(f.Name()); err != nil {
		return fmt.Errorf("%w: %w", errTranslation, err)
	}
	return nil
}

// share has a child born with the translation that it is to map.
func (r *Request) share(cmd *exec.Cmd) {
	if r.shared != nil {
		shareFile(cmd, r.shared)
	}
}

// Modules of largeModule bytes and more take seconds to compile, and get up to compileTime for each MiB.
const (
	largeModule = 4 << 20
	compileTime = 10 * time.Second
)

// compilerThreads is the variable that tells wasmtime on how many threads to compile.
const compilerThreads = "RAYON_NUM_THREADS"

// lendCores has a large module compiled on several cores if somebody waits for it. A volunteer's task has one.
func (r Runner) lendCores(q *Request) func(*exec.Cmd) {
	const most = 8 // each takes address space
	return func(cmd *exec.Cmd) {
		if r.Eager && r.Engine == EngineWasmtime && q.compilesLong() {
			cmd.Env = append(cmd.Env, fmt.Sprint(compilerThreads, "=", min(runtime.GOMAXPROCS(0), most)))
		}
	}
}

func (r *Request) compilesLong() bool { return r.wanted && len(r.Module) >= largeModule }

// allowCompiling stops the limit on time while a large module is compiled to be kept. Otherwise short tasks would all
// end before there is any machine code.
func (r Runner) allowCompiling(q *Request, wall *wall) (stop func() bool) {
	if !q.compilesLong() {
		return func() bool { return false }
	}
	if r.Compiling != nil && r.Engine != EngineInterpreter {
		r.Compiling()
	}
	wall.pause()
	timer, keep := time.AfterFunc(time.Duration(len(q.Module)>>20)*compileTime, wall.resume), q.keep
	q.keep = func(made []byte) {
		keep(made)
		if timer.Stop() {
			wall.resume()
		}
	}
	return timer.Stop
}

// send writes the request, and kills the child when an input fails. Errors but ErrInput are the child's: it has
// answered, or died, too early.
func send(p *process, q *Request, e Engine, state *os.File) error {
	if err := writeFrame(p.requests, frameRequest, encodeRequest(q, e)); err != nil {
		return err
	}
	if q.shared == nil {
		if _, err := p.requests.Write(q.Module); err != nil {
			return err
		}
	}
	for _, in := range q.Inputs {
		if in.pieced() {
			continue
		}
		content := &inputReader{r: io.NewSectionReader(in.Content, 0, in.Size)}
		n, err := io.Copy(p.requests, content)
		if content.err == nil && err == nil && n < in.Size {
			content.err = io.ErrUnexpectedEOF
		}
		if content.err != nil {
			p.kill()
			return inputError(&in, n, content.err)
		}
		if err != nil {
			return err
		}
	}
	if state != nil {
		_, err := io.CopyN(p.requests, state, q.state)
		return errors.Join(err, state.Close()) // before another file takes its place
	}
	return nil
}

func inputError(in *InputFile, at int64, err error) error {
	return fmt.Errorf("%w: %q, at byte %d: %w", ErrInput, in.Path, at, err)
}

// inputReader remembers that reading failed, which io.Copy does not tell from a failure of writing.
type inputReader struct {
	r   io.Reader
	err error
}

func (i *inputReader) Read(b []byte) (int, error) {
	n, err := i.r.Read(b)
	if err != nil && !errors.Is(err, io.EOF) {
		i.err = err
	}
	return n, err
}

func (r Runner) eager() bool { return r.Eager || os.Getenv(Urgent) != "" }

// urge has a child not step back.
func (r Runner) urge(cmd *exec.Cmd) {
	if r.eager() {
		cmd.Env = append(cmd.Env, Urgent+"=1")
	}
}

// Urgent is a variable in the environment. Where it is set, programs run as with Runner.Eager.
const Urgent = "SHEAF_EAGER"
