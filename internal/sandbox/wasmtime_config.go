//go:build wasmtime

package sandbox

/*
#include <stddef.h>

void wasmtime_config_async_stack_size_set(void *config, size_t size);
*/
import "C"

import (
	"os"
	"reflect"
	"runtime"

	"github.com/bytecodealliance/wasmtime-go/v48"
)

// wasmtimeStack is a program's part of the 8 MiB that a thread of cgo has. The rest is for calls of the system.
const wasmtimeStack = 6 << 20

// wasmtimeConfig is the same for every program, because machine code is kept and used again.
func wasmtimeConfig() *wasmtime.Config {
	c := wasmtime.NewConfig()
	setWasmtimeStack(c, wasmtimeStack)
	c.SetParallelCompilation(os.Getenv(compilerThreads) != "")
	c.SetMemoryInitCOWSet(false) // it would write the data to a file in memory, and this process may write none
	c.SetGCSupport(false)        // a heap for externref would take another 4 GiB of address space
	c.SetWasmSIMD(true)
	c.SetNativeUnwindInfo(runtime.GOOS == "windows") // wasmtime aborts there without it
	for _, off := range []func(bool){
		c.SetWasmRelaxedSIMD, c.SetWasmThreads, c.SetWasmTailCall, c.SetWasmMultiMemory, c.SetWasmMemory64,
		c.SetWasmFunctionReferences, c.SetWasmGC, c.SetWasmExceptions, c.SetWasmWideArithmetic, c.SetDebugInfo,
		c.SetConsumeFuel, c.SetEpochInterruption,
	} {
		off(false)
	}
	return c
}

// setWasmtimeStack lets programs use size bytes of stack. wasmtime aborts if that exceeds its stack size for asynchronous
// calls, although Sheaf makes none. The Go binding has no setter for that size, so this calls the C library directly.
func setWasmtimeStack(c *wasmtime.Config, size int) {
	c.SetMaxWasmStack(size)
	config := reflect.ValueOf(c).Elem().FieldByName("_ptr").UnsafePointer()
	C.wasmtime_config_async_stack_size_set(config, C.size_t(size))
	runtime.KeepAlive(c)
}
