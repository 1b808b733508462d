package sandbox

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/sheafgrid/sheaf/internal/sandbox/child"
	"github.com/sheafgrid/sheaf/internal/sandbox/offload"
	"github.com/sheafgrid/sheaf/task"
)

// run is the parent's state during one call of Runner.Run, which may need several children in turn. The steps that can be
// retried have value receivers, so that a retry inherits nothing from the attempt that failed.
type run struct {
	Runner
	order
	onProgress func(Progress)
	mode       child.Mode

	recompile bool // the cached translation was unusable
	rehearsed bool // see errRehearsed
	compiling bool // the child is compiling a large module

	cardLosses int

	keeper *keeper  // stores checkpoints; nil if the request has no Checkpoint
	saved  *os.File // the checkpoint to resume from, or nil
	saves  *saves   // asks for checkpoints; only for a native program that has them

	shared *os.File     // a cached translation for the child to map, or nil
	keep   func([]byte) // receives the child's translation, if it is wanted
	card   *cardDesk    // serves the child's GPU requests; nil without a GPU
	units  *unitDesk    // serves its requests for machine code; nil without a cache

	guard stopGuard
	log   task.Log // as the child sent it
}

// runModule runs a WebAssembly module. It starts over at most once for each reason, except for the loss of a card.
func (r run) runModule(ctx context.Context) (Outcome, error) {
	if r.Engine == EngineWasmtime && !child.HasSpace(r.spaceNeed(r.Engine, r.moduleSize())) {
		r.Engine = EngineCompiler
	}
	r.Digest = r.digest()
	for {
		o, err := r.resume(ctx)
		switch {
		case errors.Is(err, errTranslation) && !r.recompile:
			r.recompile = true
		case errors.Is(err, errNeedsWazero) && r.Engine == EngineWasmtime:
			r.Engine = EngineCompiler
		case errors.Is(err, errRehearsed) && !r.rehearsed:
			r.rehearsed = true
		case r.Place == OnCard:
			return o, err
		case errors.Is(err, offload.ErrLost) && r.cardLosses < maxCardLosses:
			r.cardLosses++ // the card may be back when the program next needs it
		case errors.Is(err, offload.ErrLost), errors.Is(err, offload.ErrFull):
			r.Card = nil
		default:
			return o, err
		}
	}
}

// resume runs the module from its checkpoint, or from the start if it has no usable checkpoint.
func (r run) resume(ctx context.Context) (o Outcome, err error) {
	if r.Checkpoint == nil {
		return r.runCached(ctx)
	}
	k := newKeeper(&r.Request)
	defer k.drop()
	r.keeper, r.every, r.passed = k, k.Every, k.Passed != nil
	defer k.Passed.drop()
	if r.saved, r.state, err = k.open(); err != nil {
		return o, err
	}
	o, err = r.runCached(ctx)
	if errors.Is(err, ErrCheckpoint) {
		if err := k.refuse(err); err != nil {
			return Outcome{}, err
		}
		r.saved, r.state = nil, 0
		return r.runCached(ctx)
	}
	if err == nil && r.passed {
		k.Passed.prune(&o.Trail)
	}
	return o, err
}

// runCached runs the module's cached translation. On a cache miss it runs the module, and caches what the child compiles.
// It closes r.saved.
func (r run) runCached(ctx context.Context) (Outcome, error) {
	if r.saved != nil {
		defer r.saved.Close()
	}
	if inBrowser && r.moduleSize() > MaxModule {
		return r.runResident(ctx)
	}
	if r.Code == nil || len(r.Command) == 0 {
		return r.runUncached(ctx)
	}
	key, err := codeKey(r.Digest, r.Meter, r.Engine, r.Command[0])
	if err != nil {
		return r.runUncached(ctx) // starting the child will report the error
	}
	var f *os.File
	done := func() {}
	if !r.recompile {
		f, done = r.Code.await(ctx, key, r.Hold, r.moduleSize() > MaxModule)
	}
	if f == nil {
		defer done()
		r.wanted, r.keep = true, func(made []byte) {
			defer done()
			if len(made) > 0 {
				r.Code.put(ctx, key, made)
			}
		}
		return r.runUncached(ctx)
	}
	done()
	o, err := r.runTranslation(ctx, f)
	if SuspectsCode(err) {
		r.Code.drop(key)
	}
	return o, err
}

// SuspectsCode reports whether cached machine code may have caused an error. The cache drops such code.
func SuspectsCode(err error) bool {
	return errors.Is(err, ErrChildDied) && !errors.Is(err, ErrTerminated) || errors.Is(err, ErrEngine) || errors.Is(err, ErrBadReply)
}

// runUncached gives a child the publisher's module.
func (r run) runUncached(ctx context.Context) (Outcome, error) {
	if err := r.load(); err != nil {
		return Outcome{}, err
	}
	return r.runChild(ctx, r.memoryNeed(r.moduleSize()))
}

// runTranslation gives a child the translation in f instead of the module. It closes f.
func (r run) runTranslation(ctx context.Context, f *os.File) (o Outcome, err error) {
	defer f.Close()
	r.prepared = true
	if sharesFiles {
		r.shared = f
	} else {
		info, err := f.Stat()
		if err != nil {
			return o, fmt.Errorf("%w: %w", errTranslation, err)
		}
		r.Module, r.Stored = nil, io.NewSectionReader(f, 0, info.Size())
	}
	return r.runChild(ctx, r.memoryNeed(r.moduleSize()))
}

// runChild starts a child that may use the given bytes of memory, sends it the order, and returns its answer.
func (r run) runChild(ctx context.Context, memory uint64) (Outcome, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	wall := startWall(time.Duration(r.Limits.Wall)*time.Millisecond, func() { cancel(ErrWallLimit) })
	defer wall.end()
	if ctx.Err() != nil {
		return Outcome{}, interrupted(ctx)
	}
	defer r.allowCompiling(wall)()
	p, ended, err := r.start(memory)
	if err != nil {
		return Outcome{}, err
	}
	defer ended()
	defer r.killWhenDone(ctx, p)()
	defer r.Hold.over(p, wall)()
	go watch(ctx, p, memory, cancel)
	if r.native() && r.Hold != nil {
		go r.Hold.insist(ctx, p)
	}

	r.openUnitDesk(ctx, p.requests, wall)
	sent := make(chan error, 1)
	go func() { sent <- r.send(p) }()
	feeding, endFeed := context.WithCancel(ctx)
	fed, feed := make(chan error, 1), newFeed(r.Inputs)
	go func() { fed <- feed.run(feeding, p, wall) }()
	giveCardBack := r.openCardDesk(feeding, p.requests, wall, feed)
	o, err := r.guard.run(ctx, func() (Outcome, error) {
		defer wall.end() // the guard's wait does not count
		return r.receiveOutcome(p.replies, feed)
	})
	p.end()
	feed.end()
	endFeed()
	_ = giveCardBack() // only a child without an outcome still has it
	inputErr := <-fed
	if !errors.Is(inputErr, ErrInput) {
		select {
		case inputErr = <-sent:
		case <-ctx.Done(): // reading an input may block indefinitely
		}
	}
	switch {
	case ctx.Err() == nil && p.terminated():
		return Outcome{}, ErrTerminated
	case err == nil:
		o.CPU, o.Resident = p.cpu(), p.resident()
		return o, nil
	case ctx.Err() != nil:
		err = interrupted(ctx)
	case errors.Is(inputErr, ErrInput):
		return Outcome{}, inputErr
	case errors.Is(err, errEnded):
		err = p.death()
	}
	r.dropUnits(err)
	return Outcome{Log: r.logAfter(err)}, err
}

// interrupted returns the error for a run whose context has ended.
func interrupted(ctx context.Context) error { return fmt.Errorf("sandbox: %w", context.Cause(ctx)) }

// Modules of largeModule bytes and more take seconds to compile, and get up to compileTime for each MiB.
const (
	largeModule = 4 << 20
	compileTime = 10 * time.Second
)

func (r *run) compilesLong() bool { return r.wanted && len(r.Module) >= largeModule }

// allowCompiling pauses the wall-clock timeout while a large module is compiled for the cache. Otherwise short tasks
// would all time out before any machine code was cached.
func (r *run) allowCompiling(wall *wall) (stop func() bool) {
	if !r.compilesLong() {
		return func() bool { return false }
	}
	r.compiling = r.Engine != EngineInterpreter
	if r.compiling && r.Compiling != nil {
		r.Compiling(&r.Request)
	}
	wall.pause()
	timer, keep := time.AfterFunc(time.Duration(len(r.Module)>>20)*compileTime, wall.resume), r.keep
	r.keep = func(made []byte) {
		keep(made)
		if r.compiling && r.Compiled != nil {
			r.Compiled()
		}
		r.compiling = false
		if timer.Stop() {
			wall.resume()
		}
	}
	return timer.Stop
}

// send writes the order and its data to the child, and kills the child if an input cannot be read. Any error other than
// ErrInput means that the child answered or died early.
func (r *run) send(p *process) error {
	if err := writeFrame(p.requests, frameRequest, encodeRequest(&r.order, r.Engine)); err != nil {
		return err
	}
	err := r.sendModule(p)
	if err != nil {
		return err
	}
	for _, in := range r.Inputs {
		if in.pieced() || in.onDisk() {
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
	if r.saved != nil {
		_, err := io.CopyN(p.requests, r.saved, r.state)
		return errors.Join(err, r.saved.Close()) // before the next checkpoint replaces the file
	}
	return nil
}

// sendModule streams a cached translation, which may have hundreds of MB, so that only the child holds it in memory.
func (r *run) sendModule(p *process) error {
	if r.shared != nil {
		return nil
	}
	if !r.prepared || r.Stored == nil {
		_, err := p.requests.Write(r.Module)
		return err
	}
	content := &inputReader{r: r.Stored}
	_, err := io.CopyBuffer(p.requests, content, make([]byte, 1<<20))
	if content.err != nil {
		p.kill()
	}
	return err
}

func inputError(in *InputFile, at int64, err error) error {
	return fmt.Errorf("%w: %q, at byte %d: %w", ErrInput, in.Path, at, err)
}

// inputReader records read errors, which io.Copy does not distinguish from write errors.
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
