package sandbox

import (
	"context"
	"errors"
	"fmt"
	"math"
	"runtime"
	"strings"
	"unsafe"

	"github.com/sheafgrid/sheaf/internal/sandbox/wasi"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/task"
)

// What addons/site/tab/assets/engine.js offers. Where a function reports false, engineError says why.

//go:wasmimport engine offer
func engineOffer(index uint32, module, name, params string, words unsafe.Pointer)

//go:wasmimport engine compile
func engineCompile(module unsafe.Pointer, n uint32) bool

//go:wasmimport engine adopt
func engineAdopt() bool

//go:wasmimport engine layOut
func engineLayOut(count, hooks string) bool

//go:wasmimport engine pages
func enginePages() uint32

//go:wasmimport engine grow
func engineGrow(pages uint32) bool

//go:wasmimport engine integer
func engineInteger(name string) uint64

//go:wasmimport engine setInteger
func engineSetInteger(name string, value uint64)

//go:wasmimport engine number
func engineNumber(name string) float64

//go:wasmimport engine setNumber
func engineSetNumber(name string, value float64)

//go:wasmimport engine call
func engineCall(name string, result *uint32) bool

//go:wasmimport engine error
func engineText(to unsafe.Pointer, most uint32) uint32

func engineError() string {
	b := make([]byte, 512)
	return string(b[:engineText(address(b), uint32(len(b)))])
}

// guest is a program in the browser's engine.
type guest struct {
	windows
	program   *program
	functions []wasi.Function
	types     map[string]wasm.ValueType // of the program's own globals
	most      uint32                    // pages that its memory may have
	limit     uint64                    // on its work; the module's own global stands a slice ahead of the count
	calls     callGate

	words   [16]uint64 // the count of work, then the arguments of a call of the system
	stopped *wasi.Stop // by such a call
	failure error      // it runs on to its next comparison, and its result does not count
}

// running is the worker's only guest. The engine calls the functions below for it.
var running *guest

var loadInterpreted func(context.Context, *program) (machine, error) // there is no such engine here

// loadCompiled lays a program out in the browser's engine. Errors wrap ErrBadProgram, ErrUnfit or ErrEngine.
func loadCompiled(ctx context.Context, p *program) (machine, error) {
	info, err := wasm.Inspect(p.module)
	if err != nil {
		return nil, engineFault(err)
	}
	g := &guest{program: p, functions: wasi.Functions(), types: map[string]wasm.ValueType{}, most: uint32(p.limits.Memory / task.WasmPage)}
	if info.Memory.HasMax {
		g.most = min(g.most, info.Memory.Max)
	}
	for _, v := range p.shape.globals {
		g.types[wasm.GlobalExport(v.Index)] = v.Type
	}
	running = g
	for i, f := range g.functions {
		engineOffer(uint32(i), f.Module, f.Name, fmt.Sprint(f.Func.Params), unsafe.Pointer(&g.words))
	}
	err = p.giveToEngine()
	if err != nil {
		return nil, err
	}
	return g, g.renew(ctx)
}

func (g *guest) renew(context.Context) error {
	g.flush()
	if !engineLayOut(wasm.CountExport, wasm.HooksExport) { // Check has seen that its data fits, so memory is lacking
		return fmt.Errorf("%w: %s", ErrUnfit, engineError())
	}
	g.calls.look()
	return nil
}

func (g *guest) pages() uint32 { return enginePages() }

func (g *guest) grow(pages uint32) error {
	g.flush()
	if !engineGrow(pages) {
		return fmt.Errorf("%w: cannot grow memory by %d pages", ErrUnfit, pages)
	}
	return nil
}

func (g *guest) global(name string) (uint64, error) {
	if g.failure != nil {
		return 0, g.failure // its count is not what it would be elsewhere
	}
	kind, own := g.types[name]
	if !own || kind == wasm.I64 {
		return engineInteger(name), nil
	}
	switch v := engineNumber(name); {
	case math.IsNaN(v):
		return 0, fmt.Errorf("%w: the browser does not expose the bits of a NaN in a global", ErrUnfit)
	case kind == wasm.F64:
		return math.Float64bits(v), nil
	case kind == wasm.F32:
		return uint64(math.Float32bits(float32(v))), nil
	default:
		return uint64(uint32(int32(v))), nil
	}
}

func (g *guest) setGlobal(name string, bits uint64) error {
	switch kind := g.types[name]; {
	case name == wasm.LimitExport:
		g.limit = bits // tick hands it out
	case kind == wasm.F64:
		engineSetNumber(name, math.Float64frombits(bits))
	case kind == wasm.F32:
		engineSetNumber(name, float64(math.Float32frombits(uint32(bits))))
	case kind == wasm.I32:
		engineSetNumber(name, float64(int32(bits)))
	default:
		engineSetInteger(name, bits)
	}
	return nil
}

func (g *guest) call(_ context.Context, export string) (result uint32, exit task.Exit, err error) {
	g.flush()
	g.calls.begin()
	g.calls.pass()
	g.stopped = nil
	switch returned := engineCall(export, &result); {
	case g.failure != nil:
		return 0, 0, g.failure
	case returned:
		return result, 0, nil
	case g.stopped != nil:
		return 0, g.stopped.Exit, nil
	}
	said := engineError()
	for _, t := range traps {
		if strings.HasPrefix(said, "RuntimeError: "+t.words) {
			return 0, t.exit, nil
		}
	}
	return 0, 0, fmt.Errorf("%w: cannot determine how the program exited: %s", ErrUnfit, said)
}

func (g *guest) close() { g.calls.end() }

// traps are how browsers begin to say that a program trapped. Words that stand for several exits are left out, since a
// guess would be a wrong result: Firefox's "index out of bounds", and older Chromium's for a null function.
var traps = []struct {
	words string
	exit  task.Exit
}{
	{"unreachable", task.ExitUnreachable},
	{"memory access out of bounds", task.ExitMemoryBounds},
	{"divide by zero", task.ExitDivideByZero},
	{"remainder by zero", task.ExitDivideByZero},
	{"integer divide by zero", task.ExitDivideByZero},
	{"divide result unrepresentable", task.ExitIntOverflow},
	{"float unrepresentable in integer range", task.ExitIntOverflow},
	{"integer overflow", task.ExitIntOverflow},
	{"invalid conversion to integer", task.ExitIntOverflow},
	{"table index is out of bounds", task.ExitTableBounds},
	{"element segment out of bounds", task.ExitTableBounds},
	{"null function\n", task.ExitTableBounds},
	{"indirect call to null", task.ExitTableBounds},
	{"function signature mismatch", task.ExitIndirectType},
	{"indirect call signature mismatch", task.ExitIndirectType},
}

// fail ends the program at its next comparison.
func (g *guest) fail(why error) {
	g.failure = why
	engineSetInteger(wasm.LimitExport, 0)
}

// system serves a call of the system. It returns its error number, or -1 if the program must not run on.
//
//go:wasmexport system
func system(index uint32) int32 {
	g := running
	f := &g.functions[index]
	g.calls.pass()
	number, work, err := f.Call(g.program.system, g, g.words[1:][:len(f.Func.Params)], g.words[0])
	g.words[0] = work
	g.flush()
	if errors.As(err, &g.stopped) {
		return -1
	}
	return int32(number)
}

// slice is the work between two ticks: some milliseconds.
const slice = 30e6

// tick is wasm.HookTick.
//
//go:wasmexport tick
func tick(work uint64) {
	g := running
	if g.failure != nil {
		return
	}
	g.program.work.Store(work)
	engineSetInteger(wasm.LimitExport, min(g.limit, work+slice))
	// An engine optimizes a function while it runs, but only later calls gain by that. Steps are later calls.
	if rehearsed := turn(); rehearsed && !g.program.shape.steps {
		g.fail(errRehearsed)
	}
	runtime.Gosched() // for the heartbeat, and the timer that makes a state due
}

// grow is wasm.HookGrow. A program must not see a failure that another machine would not have.
//
//go:wasmexport grow
func grow(pages uint32) int32 {
	g := running
	had := g.pages()
	if uint64(had)+uint64(pages) > uint64(g.most) {
		return -1
	}
	if err := g.grow(pages); err != nil {
		g.fail(err)
		return -1
	}
	return int32(had)
}

// compile is never called: a browser compiles functions when they first run, so modules stay whole.
func (*program) compile(context.Context, Engine) error { return ErrEngine }
