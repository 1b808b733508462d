//go:build !wasmtime

package sandbox

import "context"

const compilerNumber, wasmtimeNumber = 0, 1

// loadWasmtime is nil: this binary is built without the engine.
var loadWasmtime func(context.Context, *program) (machine, error)

func compileWasmtime(*program) error { return ErrEngine }
