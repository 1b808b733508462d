package sandbox

import (
	"io"
	"runtime"
	"unsafe"

	"github.com/sheafgrid/sheaf/internal/sandbox/child"
)

// What addons/site/tab/assets/task.js offers. These calls block the worker: nothing else has to go on meanwhile.

//go:wasmimport worker read
func readParent(to unsafe.Pointer, most uint32) uint32

//go:wasmimport worker write
func writeParent(from unsafe.Pointer, n uint32)

// turn waits while the worker is held, and ends one that was killed. It reports whether a rehearsal is over.
//
//go:wasmimport worker turn
func turn() bool

// yield lets the parent hold or end the worker, and gives the heartbeat a turn.
func yield() {
	turn()
	runtime.Gosched()
}

// ChildMain is what a worker does for one program. Its way to the parent is neither of these.
func (x Extensions) ChildMain(io.Reader, io.Writer) int {
	return x.serve(parent{}, parent{}, func(s *session) error { return s.serveModule(child.Confine, s.prepareInWorker) })
}

type parent struct{}

func (parent) Read(b []byte) (int, error) {
	if len(b) == 0 {
		return 0, nil
	}
	return int(readParent(address(b), uint32(len(b)))), nil
}

func (parent) Write(b []byte) (int, error) {
	writeParent(address(b), uint32(len(b)))
	return len(b), nil
}

func address(b []byte) unsafe.Pointer { return unsafe.Pointer(unsafe.SliceData(b)) }
