package sandbox

import (
	"context"
	"fmt"
	"strings"

	"github.com/sheafgrid/sheaf/task"
)

// Engine chooses how a program is run. The outcome does not depend on it. The zero value is the fastest one that this
// binary has.
type Engine uint8

// The engines. Their numbers stand in frames between parent and child, which are the same binary.
const (
	// EngineCompiler makes machine code. It interprets where wazero has no compiler or memory cannot be executed.
	EngineCompiler Engine = compilerNumber
	// EngineInterpreter needs no executable memory and is about seventy times slower. Where calls nest deeper than
	// 2,000, it answers ErrEngine.
	EngineInterpreter Engine = 2
	// EngineWasmtime makes machine code that is about twice as fast. It needs cgo and the build tag wasmtime.
	EngineWasmtime Engine = wasmtimeNumber

	engineEnd Engine = 3
)

// engineNames are the names by which people choose.
var engineNames = [engineEnd]string{EngineCompiler: "wazero", EngineInterpreter: "interpreter", EngineWasmtime: "wasmtime"}

// engines are those that this binary has. Others are built in by a tag.
var engines = [engineEnd]func(context.Context, *program) (machine, error){
	EngineCompiler:    loadCompiled,
	EngineInterpreter: loadInterpreted,
	EngineWasmtime:    loadWasmtime,
}

// String names the engine.
func (e Engine) String() string {
	if e < engineEnd {
		return engineNames[e]
	}
	return fmt.Sprintf("engine %d", uint8(e))
}

// Engines lists the engines that this binary has, the default first.
func Engines() []Engine {
	var list []Engine
	for e := range engineEnd {
		if engines[e] != nil {
			list = append(list, e)
		}
	}
	return list
}

// ParseEngine returns the engine with a name, if this binary has it.
func ParseEngine(name string) (Engine, error) {
	var names []string
	for _, e := range Engines() {
		if e.String() == name {
			return e, nil
		}
		names = append(names, e.String())
	}
	return 0, fmt.Errorf("unknown engine %q; this build supports %s", name, strings.Join(names, " and "))
}

// UnmarshalText reads an engine's name, as ParseEngine does.
func (e *Engine) UnmarshalText(name []byte) (err error) {
	*e, err = ParseEngine(string(name))
	return err
}

// machine is a program that an engine has laid out as the module begins it. Nothing of it has run.
type machine interface {
	// Read is what package wasi serves calls with.
	Read(offset, n uint32) (window []byte, ok bool)

	// pages is how long the memory is, in pages of task.WasmPage bytes.
	pages() uint32

	// grow makes the memory longer by so many pages of zeros.
	grow(pages uint32) error

	// global reads an exported global, as the bits of its value.
	global(name string) (uint64, error)

	// setGlobal writes an exported mutable global.
	setGlobal(name string, bits uint64) error

	// call runs an exported function without parameters, many times if need be. exit is 0 when it returned, and result
	// its i32, if it has one. Errors wrap ErrEngine.
	call(ctx context.Context, export string) (result uint32, exit task.Exit, err error)

	// renew lays the program out again: its memory, globals and tables are as the module begins them.
	renew(ctx context.Context) error

	// close says that nothing will be called any more.
	close()
}

func lacks(export string) error {
	return fmt.Errorf("%w: the rewritten module lacks the export %s", ErrEngine, export)
}

// engineFault wraps err in ErrEngine. It returns nil for nil.
func engineFault(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", ErrEngine, err)
}
