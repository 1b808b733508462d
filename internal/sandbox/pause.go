package sandbox

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/sandbox/dump"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/task"
)

// shape is what a host must know of a module to save the program.
type shape struct {
	steps   bool          // it is a program in steps
	again   bool          // it begins again when it says that its checkpoint is complete
	tensors bool          // it may have tensors, which are no part of its state
	anew    uint64        // what that costs
	first   []string      // of a program in steps: what is called before the first one
	globals []wasm.Global // of a program in steps: its variables outside of the memory
}

// shapeOf reads the shape of a rewritten module. Errors wrap ErrEngine: it was made from one that was checked.
func shapeOf(module []byte) (shape, error) {
	info, err := wasm.Inspect(module)
	if err != nil {
		return shape{}, engineFault(err)
	}
	s := shape{steps: info.Steps, again: !info.Steps && info.Checkpoints(), anew: anewWork(&info)}
	s.tensors = info.UsesTensors()
	if !s.steps {
		return s, nil
	}
	exported := map[string]bool{}
	for _, e := range info.Exports {
		exported[e.Name] = true
	}
	for _, export := range []string{wasm.InitializeExport, wasm.StartExport, wasm.InitExport} {
		if exported[export] {
			s.first = append(s.first, export)
		}
	}
	globals, err := wasm.MutableGlobals(module)
	for _, g := range globals {
		if exported[wasm.GlobalExport(g.Index)] { // the others are the meter's
			s.globals = append(s.globals, g)
		}
	}
	return s, err
}

// pause may save the program, between two steps or before it begins again. The program cannot tell.
func (p *program) pause() error {
	work, err := p.machine.global(wasm.CountExport)
	if err != nil {
		return err
	}
	p.work.Store(work)
	if work > p.limits.Work {
		return nil // the program's next instruction is its last
	}
	if !p.shape.tensors && p.trail.reach(work, p.stateSize()) {
		if err := p.pass(work); err != nil {
			return err
		}
	}
	if !p.saver.due.Load() {
		return nil
	}
	began := time.Now()
	if err := p.write(p.saver, work, true); err != nil {
		return err
	}
	if err := p.saver.end(); err != nil {
		return err
	}
	p.saver.rest(time.Since(began))
	return nil
}

// pass adds the state as it is to the trail.
func (p *program) pass(work uint64) error {
	sum := sha256.New()
	to := io.Writer(sum)
	if p.passed != nil {
		to = io.MultiWriter(sum, p.passed)
	}
	if err := p.write(to, work, false); err != nil {
		return err
	}
	state := task.Digest(sum.Sum(nil))
	p.trail.add(state)
	if p.passed == nil {
		return nil
	}
	trail := p.trail.trail()
	frame := binary.BigEndian.AppendUint64(append(newFrame(passedHead+task.MaxTrail), state[:]...), work)
	return p.passed.replies.send(frameTrail, append(frame, trail.Encode()...))
}

// stateSize is how many bytes a state has at most, about.
func (p *program) stateSize() uint64 {
	if !p.shape.steps {
		return p.system.Held()
	}
	return p.system.Held() + uint64(p.machine.pages())*task.WasmPage
}

// write writes the trail, if asked for, and the state: the work; of a program in steps the number of its pages of
// memory, these, and its globals by index; the system.
func (p *program) write(to io.Writer, work uint64, withTrail bool) error {
	if p.states == nil {
		p.states = dump.NewWriter(to)
	}
	w := p.states
	w.Reset(to)
	if withTrail {
		p.trail.save(w)
	}
	w.Uint(work)
	if p.shape.steps {
		pages := uint64(p.machine.pages())
		w.Uint(pages)
		w.Pages(pages*task.WasmPage, func(b []byte, offset uint64) []byte {
			window, _ := p.machine.Read(uint32(offset), uint32(len(b))) // it lies inside
			return window
		})
		for _, g := range p.shape.globals {
			v, err := p.machine.global(wasm.GlobalExport(g.Index))
			if err != nil {
				return err
			}
			w.Uint(v & mask(g.Type))
		}
	}
	p.system.Save(w)
	return w.End()
}

// mask are the bits that a value of a type has.
func mask(t wasm.ValueType) uint64 {
	if t == wasm.I32 || t == wasm.F32 {
		return 1<<32 - 1
	}
	return 1<<64 - 1
}

// restore reads what write wrote, with the trail. Errors wrap ErrCheckpoint or ErrEngine.
func (p *program) restore() error {
	r, err := p.restoreMachine()
	if err != nil {
		return err
	}
	p.system.Restore(r)
	if err := r.End(); err != nil {
		return fmt.Errorf("%w: %w", ErrCheckpoint, err)
	}
	return nil
}

// restoreMachine reads the state as far as the system, and returns the rest.
func (p *program) restoreMachine() (*dump.Reader, error) {
	from, err := newBlocks(bytes.NewReader(p.resume))
	if err != nil {
		return nil, err
	}
	r := dump.NewReader(from)
	p.trail.restore(r)
	work := r.Uint(task.MaxWork)
	if work > p.limits.Work {
		return nil, fmt.Errorf("%w: the checkpoint was saved after %d instructions, but the limit is %d", ErrSpent, work, p.limits.Work)
	}
	p.trail.last = work
	if p.shape.steps {
		if err := p.restoreMemory(r); err != nil {
			return nil, err
		}
	}
	return r, p.machine.setGlobal(wasm.CountExport, work)
}

// reload has a restored program make its tensors again, and then undoes all else that this did. It may take as much work
// as a whole run.
func (p *program) reload(ctx context.Context) error {
	if err := p.machine.setGlobal(wasm.CountExport, 0); err != nil {
		return err
	}
	p.system.AllowOnlyTensors(true)
	_, exit, err := p.machine.call(ctx, wasm.ReloadExport)
	p.system.AllowOnlyTensors(false)
	if err != nil || exit != 0 {
		return cmp.Or(err, p.system.Failure(), fmt.Errorf("%w: its function %s has failed: %s", ErrCheckpoint, wasm.ReloadExport, exit))
	}
	if err := p.beginAgain(ctx); err != nil {
		return err
	}
	_, err = p.restoreMachine()
	return err
}

func (p *program) restoreMemory(r *dump.Reader) error {
	has := p.machine.pages()
	for at := range uint64(has) { // what the module begins with goes
		page, _ := p.machine.Read(uint32(at*task.WasmPage), task.WasmPage)
		clear(page)
	}
	pages := uint32(r.Uint(p.limits.Memory / task.WasmPage))
	if r.Err() != nil || pages < has {
		return fmt.Errorf("%w: it has %d pages of memory, but the program starts with %d pages", ErrCheckpoint, pages, has)
	}
	if err := p.machine.grow(pages - has); err != nil {
		return err
	}
	r.Pages(uint64(pages)*task.WasmPage, func(b []byte, offset uint64) {
		window, _ := p.machine.Read(uint32(offset), uint32(len(b)))
		copy(window, b)
	})
	for _, g := range p.shape.globals {
		if err := p.machine.setGlobal(wasm.GlobalExport(g.Index), r.Uint(mask(g.Type))); err != nil {
			return err
		}
	}
	return nil
}

// Hold stops a program and lets it go on, as often as its owner likes. Its limit on time stands still meanwhile, and it
// keeps its memory. The zero value holds nothing. It belongs to one run at a time.
type Hold struct {
	mu        sync.Mutex
	held      bool             // its owner wants it to stand still
	throttled bool             // it does for a moment
	apply     func(still bool) // nil while nothing runs
}

// Pause stops the program, or one that has yet to begin.
func (h *Hold) Pause() { h.set(&h.held, true) }

// Resume lets it go on.
func (h *Hold) Resume() { h.set(&h.held, false) }

// Throttle stops the program for a moment, or ends that, so that it takes only a part of a processor's time.
func (h *Hold) Throttle(still bool) { h.set(&h.throttled, still) }

// Paused reports whether its owner wants the program to stand still, for longer than a moment.
func (h *Hold) Paused() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.held
}

// Held reports whether the program is to stand still. A nil Hold never holds.
func (h *Hold) Held() bool {
	if h == nil {
		return false
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.held || h.throttled
}

func (h *Hold) set(which *bool, to bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	before := h.held || h.throttled
	*which = to
	if still := h.held || h.throttled; still != before && h.apply != nil {
		h.apply(still)
	}
}

// over puts a child and its limit on time under the hold until release is called. A nil Hold never holds. Calls may
// nest, for a child that works on behalf of another.
func (h *Hold) over(p *process, w *wall) (release func()) {
	if h == nil {
		return func() {}
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	outer, apply := h.apply, func(still bool) {
		if still {
			p.halt(true)
			w.pause()
		} else {
			w.resume()
			p.halt(false)
		}
	}
	h.apply = func(still bool) {
		apply(still)
		if outer != nil {
			outer(still)
		}
	}
	if h.held || h.throttled {
		apply(true)
	}
	return func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.apply = outer
	}
}

// insist stops a native program's processes again and again while they are held. Its keeper stops and wakes it, too, and
// may wake it in the moment between the program's stop and its own.
func (h *Hold) insist(ctx context.Context, p *process) {
	_ = pace.Every(ctx, lookEvery, func() error {
		h.mu.Lock()
		defer h.mu.Unlock()
		if h.held || h.throttled {
			p.halt(true)
		}
		return nil
	})
}
