package sandbox

import (
	"context"
	"fmt"
	"runtime/debug"
	"sync/atomic"

	"github.com/sheafgrid/sheaf/internal/sandbox/dump"
	"github.com/sheafgrid/sheaf/internal/sandbox/wasi"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/task"
)

// What a program pays for what happens to it between two of its calls, in instructions.
const (
	// For beginning again, and for each part of the module (wasm.Layout), which takes engines 30 to 140 ns. Clearing
	// and copying count as they do for instructions.
	againWork     = 1 << 20
	againWorkPart = 128
	againWorkPage = task.WasmPage / 8

	// For each step: without it a program whose steps do nothing would have no end. The engines take 0.1 to 3 µs.
	stepWork = 2048
)

// program is a rewritten module and what it is to run with.
type program struct {
	translation
	wanted bool // the engine adds its machine code to the translation
	shape  shape
	limits task.Limits
	system *wasi.System
	work   *atomic.Uint64 // the count as of the last call, for progress
	begins func()         // called when all is ready and the program begins
	saver  *saver
	passed *sender // takes the states of the trail; nil where nobody keeps them
	resume []byte  // the state to go on from, in blocks; empty: from the beginning

	unitCode func(unit []byte) []byte // asks the parent for a unit's translation; nil if it has no cache

	resumed bool
	machine machine
	trail   trail
	states  *dump.Writer // that hashes and saves them; nil until one is needed
}

// run runs a program, from its beginning or a state. Errors wrap ErrBadProgram, ErrEngine or ErrCheckpoint, or are a device's.
func (p *program) run(ctx context.Context, e Engine) (Outcome, error) {
	load := engines[e]
	if load == nil {
		return Outcome{}, fmt.Errorf("%w: this build does not include %s", ErrEngine, e)
	}
	m, err := load(ctx, p)
	if err != nil {
		return Outcome{}, err
	}
	defer m.close()
	memory, ok := m.Read(p.image.At, uint32(len(p.image.Bytes)))
	if !ok {
		return Outcome{}, fmt.Errorf("%w: the program's data lies outside of its memory", ErrEngine)
	}
	p.place(memory, p.image.Bytes, false)
	return p.runOn(ctx, m)
}

// runOn is run on a machine that has just been laid out.
func (p *program) runOn(ctx context.Context, m machine) (Outcome, error) {
	p.machine = m
	if err := m.setGlobal(wasm.LimitExport, p.limits.Work); err != nil {
		return Outcome{}, err
	}
	p.resumed = len(p.resume) > 0
	if p.resumed {
		if err := p.restore(); err != nil {
			return Outcome{}, err
		}
	}
	p.saver.rest(0)
	p.begins()
	if p.resumed && p.shape.steps && p.shape.tensors {
		if err := p.reload(ctx); err != nil {
			return Outcome{}, err
		}
	}
	large := len(p.resume) > garbagePerTurn
	p.resume = nil
	if large {
		debug.FreeOSMemory()
	}
	perform := p.whole
	if p.shape.steps {
		perform = p.stepwise
	}
	exit, failure := perform(ctx)
	if err := p.system.Failure(); err != nil {
		return Outcome{}, err
	}
	work, err := m.global(wasm.CountExport)
	if err != nil {
		return Outcome{}, err
	}
	p.work.Store(work)
	if work > p.limits.Work { // however the engine says that it ended
		exit, failure = task.ExitWorkLimit, nil
	}
	memory := uint64(m.pages()) * task.WasmPage
	left, err := m.global(wasm.StackExport)
	if err != nil {
		return Outcome{}, err
	}
	switch {
	case exit == task.ExitWorkLimit:
	case int64(left) < 0:
		exit, failure = task.ExitStackOverflow, nil
	case exit == task.ExitStackOverflow:
		failure = fmt.Errorf("%w: the engine's stack overflowed before the program reached its own stack limit", ErrEngine)
	}
	return Outcome{Exit: exit, Work: work, Memory: memory, Trail: p.trail.trail()}, failure
}

// whole runs a program that has a main function, and runs it again as often as it says that its checkpoint is complete.
func (p *program) whole(ctx context.Context) (task.Exit, error) {
	for {
		_, exit, err := p.machine.call(ctx, wasm.StartExport)
		if err != nil || !p.system.Again() {
			return exit, err
		}
		if err := p.beginAgain(ctx); err != nil {
			return 0, err
		}
		if err := p.pause(); err != nil {
			return 0, err
		}
	}
}

// beginAgain lays the program out anew. The count goes on.
func (p *program) beginAgain(ctx context.Context) error {
	work, err := p.machine.global(wasm.CountExport)
	if err != nil {
		return err
	}
	if err := p.machine.renew(ctx); err != nil {
		return err
	}
	if err := p.machine.setGlobal(wasm.CountExport, work+p.shape.anew); err != nil {
		return err
	}
	return p.machine.setGlobal(wasm.LimitExport, p.limits.Work)
}

// anewWork is what a program pays for beginning again. It follows from the module alone.
func anewWork(info *wasm.Info) uint64 {
	l := &info.Layout
	return againWork + againWorkPage*uint64(info.Memory.Min) + againWorkPart*uint64(l.Parts) + uint64(l.Places) + uint64(l.Data/8)
}

// stepwise runs a program in steps.
func (p *program) stepwise(ctx context.Context) (task.Exit, error) {
	if !p.resumed {
		for _, export := range p.shape.first {
			if _, exit, err := p.machine.call(ctx, export); err != nil || exit != 0 || p.system.Exited() {
				return exit, err
			}
		}
	}
	for done := uint32(0); done == 0; {
		if err := p.pause(); err != nil {
			return 0, err
		}
		work, err := p.machine.global(wasm.CountExport)
		if err == nil {
			err = p.machine.setGlobal(wasm.CountExport, work+stepWork)
		}
		if err != nil {
			return 0, err
		}
		var exit task.Exit
		if done, exit, err = p.machine.call(ctx, wasm.StepExport); err != nil || exit != 0 || p.system.Exited() {
			return exit, err
		}
	}
	_, exit, err := p.machine.call(ctx, wasm.ResultExport)
	return exit, err
}
