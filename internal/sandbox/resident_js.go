package sandbox

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"syscall/js"
	"time"

	"github.com/sheafgrid/sheaf/internal/integrity/hashing"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/task"
)

// Go's memory never shrinks in a browser, so a large module must stay out of the agent and out of the tasks' workers.
// A worker of its own rewrites and compiles it, and then ends. All tasks share what the engine compiled.

// resident is a large module that the engine holds.
type resident struct {
	digest   task.Digest
	meter    uint16
	compiled js.Value // a Compiled of engine.js
	outline  []byte   // a translation with empty functions, which tells a worker the module's exports and limits
}

const (
	maxResidents  = 2 // as many as Python has large runtimes
	outlineHeader = "outline"
)

var (
	residentsMu sync.Mutex
	residents   []*resident // the most recently used is last

	preparing = make(chan struct{}, 1) // holds a token while a module is prepared, which takes over 1 GiB

	largeFailed atomic.Bool
)

// LargeFailed reports whether the browser failed to prepare a large module. It tries no others, since each try is costly.
func LargeFailed() bool { return largeFailed.Load() }

// runResident runs a large module, and prepares it first if necessary.
func (r run) runResident(ctx context.Context) (Outcome, error) {
	m, err := r.awaitResident(ctx)
	if err != nil {
		return Outcome{}, err
	}
	r.prepared, r.Module, r.Stored = true, m.outline, nil
	return r.runChild(ctx, r.memoryNeed(r.moduleSize()))
}

// findResident returns nil if the module has to be prepared.
func (r *run) findResident() *resident {
	residentsMu.Lock()
	defer residentsMu.Unlock()
	i := slices.IndexFunc(residents, r.runs)
	if i < 0 {
		return nil
	}
	m := residents[i]
	residents = append(slices.Delete(residents, i, i+1), m)
	return m
}

func (r *run) runs(m *resident) bool { return m.digest == r.Digest && m.meter == r.Meter }

func (r *run) awaitResident(ctx context.Context) (*resident, error) {
	m := r.findResident()
	if m != nil && !r.recompile {
		return m, nil
	}
	for r.Hold.Held() && ctx.Err() == nil { // preparing cannot be paused once it has begun
		time.Sleep(interval)
	}
	if r.onProgress != nil {
		r.onProgress(Progress{Compiling: true})
	}
	select {
	case preparing <- struct{}{}:
		defer func() { <-preparing }()
	case <-ctx.Done():
		return nil, interrupted(ctx)
	}
	m = r.findResident()
	if m != nil && !r.recompile {
		return m, nil
	}
	if LargeFailed() {
		return nil, fmt.Errorf("%w: it could not prepare a large program", ErrUnfit)
	}
	m, err := r.prepareResident(ctx)
	if errors.Is(err, ErrSilent) || errors.Is(err, ErrChildDied) { // once may be an accident
		m, err = r.prepareResident(ctx)
	}
	if errors.Is(err, ErrChildDied) {
		err = fmt.Errorf("%w: %w", ErrUnfit, err)
	}
	largeFailed.Store(errors.Is(err, ErrUnfit))
	if err != nil {
		return nil, err
	}
	residentsMu.Lock()
	defer residentsMu.Unlock()
	residents = append(slices.DeleteFunc(residents, r.runs), m)
	residents = slices.Delete(residents, 0, max(len(residents)-maxResidents, 0))
	return m, nil
}

// prepareResident has a worker compile the module. The watchdog in children.js bounds the wait.
func (r *run) prepareResident(ctx context.Context) (*resident, error) {
	m := &resident{digest: r.Digest, meter: r.Meter}
	q := Request{Stored: r.Stored, Digest: r.Digest, Meter: r.Meter, Limits: r.Limits}
	if q.Stored == nil {
		q.Stored = io.NewSectionReader(bytes.NewReader(r.Module), 0, int64(len(r.Module)))
	}
	compiler := run{order: order{Request: q, inspect: true, wanted: true}, keep: func(made []byte) { m.outline = made }}
	p := startWorker("", true, js.Undefined())
	defer p.end()
	defer context.AfterFunc(ctx, p.kill)()
	err := compiler.stream(p)
	if !errors.Is(err, ErrInput) { // otherwise the reply, or the lack of one, says what went wrong
		_, err = compiler.receiveOutcome(p.replies, newFeed(nil))
	}
	switch {
	case ctx.Err() != nil:
		return nil, interrupted(ctx)
	case errors.Is(err, errEnded):
		return nil, p.death()
	}
	m.compiled = p.child.Get("compiled")
	return m, err
}

// stream sends the order and its stored module, whose digest it checks on the way.
func (r *run) stream(p *process) error {
	err := writeFrame(p, frameRequest, encodeRequest(&r.order, r.Engine))
	if err != nil {
		return err
	}
	sum, module := hashing.New(), &inputReader{r: io.NewSectionReader(r.Stored, 0, r.Stored.Size())}
	_, err = io.CopyBuffer(io.MultiWriter(p, sum), module, make([]byte, 1<<20))
	switch {
	case module.err != nil:
		return fmt.Errorf("%w: the program: %w", ErrInput, module.err)
	case err == nil && sum.Digest() != r.Digest:
		return fmt.Errorf("%w: the program does not match its digest %s", ErrInput, r.Digest.Short())
	}
	return err
}

// prepareInWorker is order.prepare, and also the worker's side of prepareResident.
func (s *session) prepareInWorker(o *order) (translation, error) {
	t, err := o.prepare()
	if err != nil || !o.inspect || !o.wanted {
		return t, err
	}
	o.Module = nil
	runtime.GC() // the outline's scratch space takes its place
	outline, err := outlineOf(t.module)
	if err != nil {
		return t, engineFault(err)
	}
	err = t.giveToEngine()
	if err == nil {
		s.tell(outline)
	}
	return outline, err
}

func outlineOf(module []byte) (translation, error) {
	shape, err := shapeOf(module)
	if err == nil && !shape.again { // beginning again is charged by the size of the data
		module, _, err = wasm.SplitData(module)
	}
	if err == nil {
		module, err = wasm.StripCode(module)
	}
	return translation{module: module, header: []byte(outlineHeader)}, err
}

// giveToEngine compiles the module. For an outline, it takes the one that the worker was started with.
func (t *translation) giveToEngine() error {
	if string(t.header) == outlineHeader {
		adopted := engineAdopt()
		if !adopted {
			return errTranslation
		}
		return nil
	}
	compiled := engineCompile(address(t.module), uint32(len(t.module)))
	if !compiled {
		return fmt.Errorf("%w: %s", ErrUnfit, engineError())
	}
	return nil
}
