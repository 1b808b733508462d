package child

import (
	"io"
	"time"
)

// Confine does nothing: the browser has already isolated the worker, by the Content Security Policy that it was served
// with.
func Confine() (Isolation, error) { return Isolation{}, nil }

// LimitMemory does nothing: the engine limits the program's memory.
func (Isolation) LimitMemory(uint64) error { return nil }

// Probe returns false: a worker has no files or sockets to test.
func (Isolation) Probe(io.Writer) bool { return false }

// CPUTime returns how long the worker has been busy, which is the closest measure that a browser offers.
func CPUTime() time.Duration { return time.Duration(busyMillis() * float64(time.Millisecond)) }

// busyMillis is provided by addons/site/tab/assets/task.js.
//
//go:wasmimport worker busy
func busyMillis() float64
