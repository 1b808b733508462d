//go:build wasmtime

package sandbox

import (
	"context"
	"errors"
	"fmt"
	"math"
	"runtime"
	"strings"

	"github.com/bytecodealliance/wasmtime-go/v48"

	"github.com/sheafgrid/sheaf/internal/sandbox/wasi"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/task"
)

// The faster engine is the default.
const wasmtimeNumber, compilerNumber = 0, 1

// wasmtimeGuest joins a running program to its system. It needs no callGate: Go's collector does not wait for C.
type wasmtimeGuest struct {
	program *program
	code    *wasmtime.Module
	linker  *wasmtime.Linker

	// Of the instance that is laid out:
	store    *wasmtime.Store
	instance *wasmtime.Instance
	memory   *wasmtime.Memory
	count    *wasmtime.Global
	globals  map[string]*wasmtime.Global // that were asked for
	called   map[string]*wasmtime.Func   // that were called
	window   []byte                      // the memory, as long as the program stands still
	stop     *wasi.Stop
	unitErr  error
}

// maxWasmtimeDefinitions keeps modules within the limits of wasmtime's compiler, which panics if a function touches 65,536
// fields of the instance. It also compiles one function that initializes all segments, which takes hundreds of bytes of
// memory per element.
const maxWasmtimeDefinitions = 10_000

// maxWasmtimeFunctions keeps the compiler within the process's memory limit: it needs almost 6 KiB even for an empty function.
const maxWasmtimeFunctions = 70_000

// needsWazero reports whether wasmtime must leave a module to wazero. The engines differ on reading an active data
// segment, and contract w1 is what wazero does.
func needsWazero(module []byte) bool {
	functions, others := wasm.Definitions(module)
	return functions > maxWasmtimeFunctions || others > maxWasmtimeDefinitions || wasm.ReadsActiveData(module)
}

// loadWasmtime lays a program out in wasmtime. Errors wrap ErrBadProgram or ErrEngine.
func loadWasmtime(ctx context.Context, p *program) (machine, error) {
	engine := wasmtime.NewEngineWithConfig(wasmtimeConfig())
	code, err := p.wasmtimeModule(engine)
	if errors.Is(err, errNeedsWazero) {
		p.wanted, p.unitCode = false, nil // the cache keeps only wasmtime's machine code under this key
		return loadCompiled(ctx, p)
	}
	if err != nil {
		return nil, err
	}
	g := &wasmtimeGuest{program: p, code: code, linker: wasmtime.NewLinker(engine)}
	for _, f := range wasi.Functions() {
		if err := g.linker.FuncNew(f.Module, f.Name, wasmtimeType(f.Func), g.function(f)); err != nil {
			return nil, engineFault(err)
		}
	}
	if len(p.units) > 0 {
		return g, g.layOutCore()
	}
	return g, g.layOut()
}

func compileWasmtime(p *program) error {
	_, err := p.wasmtimeModule(wasmtime.NewEngineWithConfig(wasmtimeConfig()))
	return err
}

// layOutCore is layOut for a partitioned module, which is never renewed.
func (g *wasmtimeGuest) layOutCore() error {
	err := g.linker.FuncNew(wasm.LoaderModule, wasm.LoadImport, wasmtimeType(wasm.FuncType{Params: []wasm.ValueType{wasm.I32}}), g.loadUnit)
	if err != nil {
		return engineFault(err)
	}
	err = g.layOut()
	if err != nil {
		return err
	}
	return engineFault(g.linker.DefineInstance(g.store, wasm.CoreModule, g.instance))
}

// loadUnit is wasm.LoadImport.
func (g *wasmtimeGuest) loadUnit(c *wasmtime.Caller, params []wasmtime.Val) ([]wasmtime.Val, *wasmtime.Trap) {
	err := g.program.loadUnit(uint32(params[0].I32()), func(unit *program) error {
		code, err := unit.wasmtimeModule(g.linker.Engine)
		if err == nil {
			_, err = g.linker.Instantiate(c, code)
		}
		return err
	})
	if err != nil {
		g.unitErr = err
		return nil, wasmtime.NewTrap(err.Error()) // it has no code, so call reports ErrEngine
	}
	return nil, nil
}

// layOut makes a new instance of the module. Errors wrap ErrBadProgram or ErrEngine.
func (g *wasmtimeGuest) layOut() (err error) {
	g.store = wasmtime.NewStore(g.linker.Engine)
	g.store.Limiter(int64(g.program.limits.Memory), -1, 1+maxUnits, -1, 1)
	g.memory, g.window, g.stop = nil, nil, nil
	g.globals, g.called = map[string]*wasmtime.Global{}, map[string]*wasmtime.Func{}
	g.instance, err = g.linker.Instantiate(g.store, g.code)
	var trap *wasmtime.Trap
	switch {
	case errors.As(err, &trap): // its data or its table's elements begin outside of what they belong in
		return fmt.Errorf("%w: cannot instantiate the module: %w", ErrBadProgram, err)
	case err != nil:
		return fmt.Errorf("%w: cannot instantiate the module: %w", ErrEngine, err)
	}
	if e := g.instance.GetExport(g.store, wasm.MemoryExport); e != nil {
		g.memory = e.Memory()
	}
	if g.count, err = g.exported(wasm.CountExport); err != nil || g.memory == nil {
		return lacks(wasm.CountExport)
	}
	return nil
}

func (g *wasmtimeGuest) renew(context.Context) error {
	g.store.Close()
	return g.layOut()
}

func (g *wasmtimeGuest) close() {}

func (g *wasmtimeGuest) pages() uint32 { return uint32(g.memory.Size(g.store)) }

func (g *wasmtimeGuest) grow(pages uint32) error {
	g.window = nil
	if _, err := g.memory.Grow(g.store, uint64(pages)); err != nil {
		return fmt.Errorf("%w: cannot grow memory by %d pages: %w", ErrEngine, pages, err)
	}
	return nil
}

// wasmtimeModule takes the machine code that there is, or makes it.
func (p *program) wasmtimeModule(engine *wasmtime.Engine) (*wasmtime.Module, error) {
	if len(p.code) > 0 {
		m, err := wasmtime.NewModuleDeserialize(engine, p.code)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", errTranslation, err)
		}
		return m, nil
	}
	if needsWazero(p.module) {
		return nil, errNeedsWazero
	}
	m, err := newTunedModule(engine, p.module)
	if err != nil && strings.Contains(err.Error(), "gc types are disallowed") { // the module uses externref
		return nil, errNeedsWazero
	}
	if err != nil {
		return nil, fmt.Errorf("%w: it rejected a module that passed Sheaf's own validation: %w", ErrEngine, err)
	}
	if p.wanted {
		if p.code, err = m.Serialize(); err != nil {
			return nil, engineFault(err)
		}
		p.code = withoutAddressMap(p.code)
	}
	return m, nil
}

// newTunedModule compiles a module. The rules of wasm.Tune have been measured only on x86-64.
func newTunedModule(engine *wasmtime.Engine, module []byte) (*wasmtime.Module, error) {
	if runtime.GOARCH != "amd64" {
		return wasmtime.NewModule(engine, module)
	}
	tuned, err := wasm.Tune(module)
	if err != nil {
		return nil, err
	}
	return wasmtime.NewModule(engine, tuned)
}

func wasmtimeType(s wasm.FuncType) *wasmtime.FuncType {
	types := func(list []wasm.ValueType) []*wasmtime.ValType {
		to := make([]*wasmtime.ValType, len(list))
		for i, t := range list {
			kind := wasmtime.KindI32
			switch t {
			case wasm.I64:
				kind = wasmtime.KindI64
			case wasm.F64:
				kind = wasmtime.KindF64
			}
			to[i] = wasmtime.NewValType(kind)
		}
		return to
	}
	return wasmtime.NewFuncType(types(s.Params), types(s.Results))
}

// function is one function of the system, as wasmtime calls it. A stop leaves the program by a trap.
func (g *wasmtimeGuest) function(f wasi.Function) func(*wasmtime.Caller, []wasmtime.Val) ([]wasmtime.Val, *wasmtime.Trap) {
	return func(c *wasmtime.Caller, params []wasmtime.Val) ([]wasmtime.Val, *wasmtime.Trap) {
		before := uint64(g.count.Get(c).I64())
		g.program.work.Store(before)
		g.window = g.memory.UnsafeData(c)
		args := make([]uint64, len(params))
		for i, v := range params {
			args[i] = bitsOf(v)
		}
		number, work, err := f.Call(g.program.system, g, args, before)
		g.window = nil
		if err := g.count.Set(c, wasmtime.ValI64(int64(work))); err != nil {
			panic(err) // it is a mutable i64
		}
		if errors.As(err, &g.stop) {
			return nil, wasmtime.NewTrap("the program ends")
		}
		if len(f.Func.Results) == 0 {
			return nil, nil
		}
		return []wasmtime.Val{wasmtime.ValI32(int32(number))}, nil
	}
}

// Read gives package wasi the program's memory.
func (g *wasmtimeGuest) Read(offset, n uint32) ([]byte, bool) {
	if g.window == nil {
		g.window = g.memory.UnsafeData(g.store)
	}
	end := uint64(offset) + uint64(n)
	if end > uint64(len(g.window)) {
		return nil, false
	}
	return g.window[offset:end:end], true
}

func (g *wasmtimeGuest) exported(name string) (*wasmtime.Global, error) {
	if v := g.globals[name]; v != nil {
		return v, nil
	}
	if e := g.instance.GetExport(g.store, name); e != nil && e.Global() != nil {
		g.globals[name] = e.Global()
		return g.globals[name], nil
	}
	return nil, lacks(name)
}

func (g *wasmtimeGuest) global(name string) (uint64, error) {
	v, err := g.exported(name)
	if err != nil {
		return 0, err
	}
	return bitsOf(v.Get(g.store)), nil
}

func (g *wasmtimeGuest) setGlobal(name string, bits uint64) error {
	v, err := g.exported(name)
	if err != nil {
		return err
	}
	if err := v.Set(g.store, valueOf(v.Get(g.store).Kind(), bits)); err != nil {
		return fmt.Errorf("%w: global %s: %w", ErrEngine, name, err)
	}
	return nil
}

// bitsOf is a value as package wasi and the other engines hold it.
func bitsOf(v wasmtime.Val) uint64 {
	switch v.Kind() {
	case wasmtime.KindI32:
		return uint64(uint32(v.I32()))
	case wasmtime.KindI64:
		return uint64(v.I64())
	case wasmtime.KindF32:
		return uint64(math.Float32bits(v.F32()))
	case wasmtime.KindF64:
		return math.Float64bits(v.F64())
	}
	return 0 // a reference: no program's business outside of it
}

func valueOf(kind wasmtime.ValKind, bits uint64) wasmtime.Val {
	switch kind {
	case wasmtime.KindI32:
		return wasmtime.ValI32(int32(bits))
	case wasmtime.KindF32:
		return wasmtime.ValF32(math.Float32frombits(uint32(bits)))
	case wasmtime.KindF64:
		return wasmtime.ValF64(math.Float64frombits(bits))
	}
	return wasmtime.ValI64(int64(bits))
}

func (g *wasmtimeGuest) call(_ context.Context, export string) (uint32, task.Exit, error) {
	f := g.called[export]
	if f == nil {
		if f = g.instance.GetFunc(g.store, export); f == nil {
			return 0, 0, lacks(export)
		}
		g.called[export] = f
	}
	g.window = nil
	returned, err := f.Call(g.store)
	g.window = nil
	var trap *wasmtime.Trap
	switch {
	case err == nil:
		result, _ := returned.(int32) // it is nil where there is none
		return uint32(result), 0, nil
	case errors.Is(g.unitErr, errNeedsWazero):
		return 0, 0, errNeedsWazero
	case g.stop != nil:
		return 0, g.stop.Exit, nil
	case errors.As(err, &trap):
		if code := trap.Code(); code != nil {
			if exit, ok := wasmtimeTraps[*code]; ok {
				return 0, exit, nil
			}
		}
	}
	return 0, 0, engineFault(err)
}

// wasmtimeTraps are the ways in which WebAssembly traps, as wasmtime tells them apart.
var wasmtimeTraps = map[wasmtime.TrapCode]task.Exit{
	wasmtime.UnreachableCodeReached: task.ExitUnreachable,
	wasmtime.MemoryOutOfBounds:      task.ExitMemoryBounds,
	wasmtime.IntegerDivisionByZero:  task.ExitDivideByZero,
	wasmtime.IntegerOverflow:        task.ExitIntOverflow,
	wasmtime.BadConversionToInteger: task.ExitIntOverflow,
	wasmtime.TableOutOfBounds:       task.ExitTableBounds,
	wasmtime.IndirectCallToNull:     task.ExitTableBounds,
	wasmtime.BadSignature:           task.ExitIndirectType,
	wasmtime.StackOverflow:          task.ExitStackOverflow,
}
