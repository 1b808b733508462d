package sandbox

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"runtime/debug"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/task"
)

// A large or profiled module is compiled as it runs, one unit at a time (wasm.Partition). The child that runs it may be
// under the program's control by then, so nothing that it compiles can be cached. Instead, it sends each unit to its
// parent, which has a fresh child compile the unit, and caches the result under the unit's own digest.

// Smaller parts take less time to compile in all, but more to load, and calls between parts are slower.
var partSizes = wasm.PartSizes{Core: 5 << 20, Unit: 96 << 10, ColdUnit: 16 << 10}

const (
	maxUnit     = 16 << 20 // bytes; a unit may be one very large function
	maxUnitCode = 64 << 20
	maxUnits    = 1 << 14 // that one child may ask for

	unitOverhead = 50 * time.Millisecond // for starting a child and storing its code
)

// unitDesk is the parent's side.
type unitDesk struct {
	code    func(unit []byte) ([]byte, error)
	answers io.Writer
	wall    *wall

	asked  int
	failed bool     // to compile a unit
	keys   []string // of the cached units that the child got

	// The task's time limit stands still while it waits for a unit, so compiling has an allowance of its own.
	allowance time.Duration
}

// serve answers a request for a unit's machine code. After a failure, the child must compile for itself.
func (d *unitDesk) serve(unit []byte) error {
	if d == nil || d.asked == maxUnits {
		return errors.New("unexpected request for machine code")
	}
	d.asked++
	var code []byte
	if !d.failed && d.allowance >= time.Second {
		var err error
		d.wall.pause()
		code, err = d.code(unit)
		d.wall.resume()
		d.failed = err != nil
	}
	_ = writeFrame(d.answers, frameCode, append(newFrame(len(code)), code...)) // if the child has ended, the next read says so
	return nil
}

// openUnitDesk prepares to serve a child that runs a module with the cache.
func (r *run) openUnitDesk(ctx context.Context, answers io.Writer, wall *wall) {
	if !inBrowser && r.cached() && !r.unit {
		r.units = &unitDesk{code: func(unit []byte) ([]byte, error) { return r.unitCode(ctx, unit) }, answers: answers, wall: wall}
		r.desk, r.units.allowance = true, time.Duration(3+r.moduleSize()>>20)*compileTime
	}
}

// dropUnits forgets the machine code that may have made a child fail.
func (r *run) dropUnits(failure error) {
	if r.units != nil && SuspectsCode(failure) {
		for _, key := range r.units.keys {
			r.Code.drop(key)
		}
	}
}

func (o *order) cached() bool { return o.wanted || o.prepared }

// unitCode returns a unit's translation, from the cache if possible.
func (r *run) unitCode(ctx context.Context, unit []byte) (code []byte, err error) {
	key, err := codeKey(task.Sum(slices.Concat([]byte("unit"), r.Digest[:], unit)), r.Meter, r.Engine, r.Command[0])
	if err != nil {
		return nil, err
	}
	r.units.keys = append(r.units.keys, key)
	f, done := r.Code.await(ctx, key, r.Hold, false)
	defer done()
	if f != nil {
		defer f.Close()
		info, err := f.Stat()
		if err != nil {
			return nil, err
		}
		code = make([]byte, info.Size()-crc32.Size)
		n, err := io.ReadFull(f, code)
		return code[:n], err
	}
	began, wall := time.Now(), task.Millis(r.units.allowance.Milliseconds())
	q := Request{Module: unit, Meter: r.Meter, Limits: task.Limits{Work: 1, Memory: 512 << 20, Wall: wall}, Hold: r.Hold}
	compiler := run{Runner: r.Runner, mode: r.mode, order: order{Request: q, unit: true, wanted: true}, keep: func(made []byte) { code = made }}
	o, err := compiler.runUncached(ctx)
	if err != nil {
		return nil, err
	}
	r.units.allowance -= o.CPU + unitOverhead
	if len(code) > maxUnitCode {
		return nil, nil
	}
	r.Code.put(ctx, key, code)
	if r.CompiledUnit != nil {
		r.CompiledUnit(time.Since(began))
	}
	return code, nil
}

// compileUnit is all that the fresh child does.
func (s *session) compileUnit() error {
	if len(s.Module) <= 2*partSizes.Unit {
		debug.SetGCPercent(-1) // this process usually ends before its garbage matters
		debug.SetMemoryLimit(256 << 20)
	}
	p := &program{translation: translation{module: s.Module}, wanted: true, limits: s.Limits}
	err := p.compile(context.Background(), s.engine)
	if err != nil {
		return engineFault(err)
	}
	s.tell(p.translation)
	return s.sendOutcome(Outcome{}, nil)
}

// loadUnit calls instantiate with the unit that fills a slot: with its machine code if the parent has some, and
// without it if that fails.
func (p *program) loadUnit(slot uint32, instantiate func(unit *program) error) error {
	module := wasm.Units(p.units).Lookup(slot)
	if module == nil {
		return fmt.Errorf("no unit fills slot %d", slot)
	}
	if p.unitCode != nil && len(module) <= maxUnit {
		t, err := decodeTranslation(p.unitCode(module))
		if err == nil {
			err = instantiate(&program{translation: t})
		}
		if !errors.Is(err, errTranslation) {
			return err
		}
	}
	return instantiate(&program{translation: translation{module: module}})
}

// unitCode asks the parent for a unit's translation, which may be empty.
func (s *supply) unitCode(unit []byte) []byte {
	s.ask(frameUnit, append(newFrame(len(unit)), unit...), nil)
	return s.code
}
