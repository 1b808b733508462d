package sandbox

import (
	"unsafe"

	"github.com/sheafgrid/sheaf/task"
)

//go:wasmimport engine copyIn
func copyIn(to unsafe.Pointer, from, n uint32)

//go:wasmimport engine copyOut
func copyOut(to uint32, from unsafe.Pointer, n uint32)

// line is how many bytes of a program's memory are copied at least.
const line = 256

// windows shows Go a program's memory, which it cannot address. What is asked for is copied to the same offsets in a
// shadow, so that windows overlap here if they do there, and back before the program runs again.
type windows struct {
	shadow []byte // takes address space alone until it is touched
	size   uint64 // of the program's memory, in bytes; known while something is loaded
	loaded []bool // by line
	spans  []span // the same, as a list
}

// span is the lines from one to before another.
type span struct{ from, to uint64 }

// Read gives package wasi the program's memory.
func (w *windows) Read(offset, n uint32) ([]byte, bool) {
	if len(w.spans) == 0 {
		w.measure()
	}
	end := uint64(offset) + uint64(n)
	if end > w.size {
		return nil, false
	}
	for at := uint64(offset) / line; at*line < end; at++ {
		from := at
		for ; at*line < end && !w.loaded[at]; at++ {
			w.loaded[at] = true
		}
		if at > from {
			copyIn(address(w.shadow[from*line:]), uint32(from*line), uint32((at-from)*line))
			w.spans = append(w.spans, span{from, at})
		}
	}
	return w.shadow[offset:end:end], true
}

func (w *windows) measure() {
	w.size = uint64(enginePages()) * task.WasmPage
	if w.size > uint64(len(w.shadow)) {
		w.shadow = make([]byte, max(w.size, min(2*uint64(len(w.shadow)), running.program.limits.Memory)))
		w.loaded = make([]bool, len(w.shadow)/line)
	}
}

// flush copies all windows back. They are not valid any more.
func (w *windows) flush() {
	for _, s := range w.spans {
		copyOut(uint32(s.from*line), address(w.shadow[s.from*line:]), uint32((s.to-s.from)*line))
		clear(w.loaded[s.from:s.to])
	}
	w.spans = w.spans[:0]
}
