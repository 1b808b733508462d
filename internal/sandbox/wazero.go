//go:build !js

package sandbox

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/api"
	"github.com/tetratelabs/wazero/experimental"

	"github.com/sheafgrid/sheaf/internal/sandbox/child"
	"github.com/sheafgrid/sheaf/internal/sandbox/wasi"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/task"
)

func loadCompiled(ctx context.Context, p *program) (machine, error) {
	return newGuest(ctx, p, wazero.NewRuntimeConfig(), compilerWorkaround).load(ctx)
}

// compile adds an engine's machine code to the translation.
func (p *program) compile(ctx context.Context, e Engine) error {
	if e == EngineWasmtime {
		return compileWasmtime(p)
	}
	_, err := newGuest(ctx, p, wazero.NewRuntimeConfig(), compilerWorkaround).compile(ctx, p)
	return err
}

// compilerWorkaround returns the module without the instructions that wazero miscompiles for this CPU. The meter is
// already built in, so the counted work does not change.
func compilerWorkaround(p *program) ([]byte, error) {
	switch {
	case len(p.code) > 0: // nothing will be compiled
		return p.module, nil
	case runtime.GOARCH == "arm64":
		return wasm.AvoidRemainders(p.module)
	}
	return wasm.AvoidFloatSelects(p.module)
}

func loadInterpreted(ctx context.Context, p *program) (machine, error) {
	unchanged := func(p *program) ([]byte, error) { return p.module, nil }
	return newGuest(ctx, p, wazero.NewRuntimeConfigInterpreter(), unchanged).load(ctx)
}

func newGuest(ctx context.Context, p *program, config wazero.RuntimeConfig, source func(*program) ([]byte, error)) *guest {
	g := &guest{program: p, source: source, cache: wazeroCode{program: p}}
	g.runtime = wazero.NewRuntimeWithConfig(ctx, g.cache.serve(config).
		WithCoreFeatures(api.CoreFeaturesV2).
		WithMemoryLimitPages(uint32(p.limits.Memory/task.WasmPage)).
		WithDebugInfoEnabled(false)) // it would parse DWARF, a stranger's
	return g
}

// load lays the program out. Errors wrap ErrBadProgram or ErrEngine.
func (g *guest) load(ctx context.Context) (machine, error) {
	if len(g.program.code) > 0 {
		g.calls.begin() // loading leaves too little garbage for a collection to pay
	}
	err := g.offer(ctx)
	if err != nil {
		return nil, err
	}
	g.code, err = g.compile(ctx, g.program)
	if err != nil {
		return nil, err
	}
	return g, g.layOut(ctx)
}

// compile takes the machine code that a program or a unit has, or makes it.
func (g *guest) compile(ctx context.Context, p *program) (wazero.CompiledModule, error) {
	module, err := g.source(p)
	if err != nil {
		return nil, engineFault(err)
	}
	kept := len(p.code) > 0
	g.cache = wazeroCode{program: p}
	code, err := g.runtime.CompileModule(ctx, module)
	if kept && (err != nil || !g.cache.taken) { // it must never run the empty functions
		return nil, errors.Join(errTranslation, err)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: it rejected a module that passed Sheaf's own validation: %w", ErrEngine, err)
	}
	return code, nil
}

// loadUnit is wasm.LoadImport.
func (g *guest) loadUnit(ctx context.Context, stack []uint64) {
	defer g.calls.look()
	err := g.program.loadUnit(uint32(stack[0]), func(unit *program) error {
		code, err := g.compile(ctx, unit)
		if err == nil {
			_, err = g.runtime.InstantiateModule(ctx, code, wazero.NewModuleConfig().WithName("").WithStartFunctions())
		}
		return err
	})
	if err != nil {
		panic(err)
	}
}

// layOut makes a new instance of the module. Errors wrap ErrBadProgram or ErrEngine.
func (g *guest) layOut(ctx context.Context) (err error) {
	ctx = experimental.WithMemoryAllocator(ctx, &g.space)
	g.module, err = g.runtime.InstantiateModule(ctx, g.code, wazero.NewModuleConfig().WithName(wasm.CoreModule).WithStartFunctions())
	if err != nil { // its data or its table's elements begin outside of what they belong in
		return fmt.Errorf("%w: cannot instantiate the module: %w", ErrBadProgram, err)
	}
	g.functions = map[string]api.Function{}
	var counts bool
	g.count, counts = g.module.ExportedGlobal(wasm.CountExport).(api.MutableGlobal)
	if g.memory = g.module.ExportedMemory(wasm.MemoryExport); g.memory == nil || !counts {
		return lacks(wasm.CountExport)
	}
	return nil
}

// space is a program's memory, reserved once at its full length, so that growing it moves nothing; wazero's own would
// copy. Pages come as they are touched. The next instance gets the same space.
type space struct {
	all  []byte
	used uint64 // bytes that an instance had
}

// Allocate returns the space, all zeros.
func (s *space) Allocate(_, most uint64) experimental.LinearMemory {
	if uint64(len(s.all)) < most {
		var err error
		if s.all, err = child.Reserve(most); err != nil {
			exitWithoutMemory(most, err)
		}
	}
	clear(s.all[:s.used])
	s.used = 0
	return s
}

// Reallocate returns the first size bytes.
func (s *space) Reallocate(size uint64) []byte {
	if size > s.used {
		if err := child.Commit(s.all[s.used:size]); err != nil {
			exitWithoutMemory(size, err)
		}
		s.used = size
	}
	return s.all[:size]
}

// exitWithoutMemory ends the process. If the program saw memory.grow fail, its result would depend on this machine.
func exitWithoutMemory(size uint64, err error) {
	fmt.Fprintf(os.Stderr, "sandbox: out of memory: the program needs %d bytes: %v\n", size, err)
	os.Exit(2)
}

// Free leaves the memory to the end of the process.
func (*space) Free() {}

// guest joins a running program to its system.
type guest struct {
	program *program
	runtime wazero.Runtime
	source  func(*program) ([]byte, error) // returns the module to compile
	cache   wazeroCode
	code    wazero.CompiledModule
	calls   callGate
	space   space

	// Of the instance that is laid out:
	module    api.Module
	functions map[string]api.Function // that were called
	memory    api.Memory
	count     api.MutableGlobal
}

// Read gives package wasi the program's memory.
func (g *guest) Read(offset, n uint32) ([]byte, bool) { return g.memory.Read(offset, n) }

// offer makes the system's functions importable.
func (g *guest) offer(ctx context.Context) error {
	hosts := map[string]wazero.HostModuleBuilder{}
	for _, f := range wasi.Functions() {
		if hosts[f.Module] == nil {
			hosts[f.Module] = g.runtime.NewHostModuleBuilder(f.Module)
		}
		hosts[f.Module].NewFunctionBuilder().WithGoFunction(g.function(f), valueTypes(f.Func.Params), valueTypes(f.Func.Results)).Export(f.Name)
	}
	if len(g.program.units) > 0 {
		hosts[wasm.LoaderModule] = g.runtime.NewHostModuleBuilder(wasm.LoaderModule).NewFunctionBuilder().
			WithGoFunction(api.GoFunc(g.loadUnit), []api.ValueType{api.ValueTypeI32}, nil).Export(wasm.LoadImport)
	}
	for _, host := range hosts {
		if _, err := host.Instantiate(ctx); err != nil {
			return engineFault(err)
		}
	}
	return nil
}

func valueTypes(list []wasm.ValueType) []api.ValueType {
	types := make([]api.ValueType, len(list))
	for i, t := range list {
		types[i] = api.ValueType(t)
	}
	return types
}

// function is one function of the system. Arguments and result share a stack, and a stop is a panic.
func (g *guest) function(f wasi.Function) api.GoFunc {
	return func(_ context.Context, stack []uint64) {
		before := g.count.Get()
		g.program.work.Store(before)
		g.calls.pass()
		number, work, err := f.Call(g.program.system, g, stack[:len(f.Func.Params)], before)
		g.count.Set(work)
		if err != nil {
			panic(err)
		}
		if len(f.Func.Results) > 0 {
			stack[0] = uint64(number)
		}
	}
}

func (g *guest) global(name string) (uint64, error) {
	v := g.module.ExportedGlobal(name)
	if v == nil {
		return 0, lacks(name)
	}
	return v.Get(), nil
}

func (g *guest) setGlobal(name string, bits uint64) error {
	v, ok := g.module.ExportedGlobal(name).(api.MutableGlobal)
	if !ok {
		return lacks(name)
	}
	v.Set(bits)
	return nil
}

func (g *guest) pages() uint32 {
	n, _ := g.memory.Grow(0) // its Size is 0 for 4 GiB
	return n
}

func (g *guest) grow(pages uint32) error {
	if _, ok := g.memory.Grow(pages); !ok {
		return fmt.Errorf("%w: cannot grow memory by %d pages", ErrEngine, pages)
	}
	return nil
}

func (g *guest) call(ctx context.Context, export string) (uint32, task.Exit, error) {
	f := g.functions[export]
	if f == nil {
		if f = g.module.ExportedFunction(export); f == nil {
			return 0, 0, lacks(export)
		}
		g.functions[export] = f
	}
	// wazero may have chosen to interpret, and does not say so.
	interpreted := fmt.Sprintf("%T", f) == "*interpreter.callEngine"
	if !interpreted {
		g.calls.begin()
		g.calls.pass()
	}
	var result [1]uint64
	err := f.CallWithStack(ctx, result[:])
	exit, err := exitOf(err)
	if exit == task.ExitStackOverflow && interpreted {
		// The interpreter nests 2,000 calls, whatever they hold: too few to be taken for the program's fault.
		return 0, 0, fmt.Errorf("%w: calls nested too deeply for the interpreter", ErrEngine)
	}
	return uint32(result[0]), exit, err
}

func (g *guest) renew(ctx context.Context) error {
	if err := g.module.Close(ctx); err != nil {
		return engineFault(err)
	}
	defer g.calls.look()
	return g.layOut(ctx)
}

func (g *guest) close() { g.calls.end() }

// exitOf tells from the error of a start function how the program ended.
func exitOf(err error) (task.Exit, error) {
	var stopped *wasi.Stop
	switch {
	case err == nil:
		return 0, nil
	case errors.As(err, &stopped):
		return stopped.Exit, nil
	}
	inner := err
	for next := errors.Unwrap(inner); next != nil; next = errors.Unwrap(inner) {
		inner = next
	}
	// wazero's errors are internal: only their type and text can be seen. Tests hold each of them.
	if fmt.Sprintf("%T", inner) == "*wasmruntime.Error" {
		if exit, ok := traps[inner.Error()]; ok {
			return exit, nil
		}
	}
	return 0, engineFault(err)
}

// traps are wazero's names for the ways in which WebAssembly traps.
var traps = map[string]task.Exit{
	"unreachable":                   task.ExitUnreachable,
	"out of bounds memory access":   task.ExitMemoryBounds,
	"integer divide by zero":        task.ExitDivideByZero,
	"integer overflow":              task.ExitIntOverflow,
	"invalid conversion to integer": task.ExitIntOverflow,
	"invalid table access":          task.ExitTableBounds,
	"indirect call type mismatch":   task.ExitIndirectType,
	"stack overflow":                task.ExitStackOverflow,
}
