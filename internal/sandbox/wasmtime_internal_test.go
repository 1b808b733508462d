//go:build wasmtime

package sandbox

import (
	"runtime"
	"sync/atomic"
	"testing"

	"github.com/sheafgrid/sheaf/internal/sandbox/wasi"
	"github.com/sheafgrid/sheaf/internal/wasm"
)

// A program that computes holds up no garbage collection: heartbeat and watcher
// go on beside it. This one is still at it when the collection has ended, or
// the collection waited for it.
func TestWasmtimeLeavesTheCollectorAlone(t *testing.T) {
	q := order{Request: *testRequest(t, "loop")}
	q.Limits.Work = 10e9
	ready, err := q.prepare()
	if err != nil {
		t.Fatal(err)
	}
	shape, err := shapeOf(ready.module)
	if err != nil {
		t.Fatal(err)
	}
	system, err := wasi.New(q.config(nil, nil, shape, wasm.CallWeights{}))
	if err != nil {
		t.Fatal(err)
	}
	begun, ended := make(chan struct{}), make(chan struct{})
	p := &program{
		translation: ready, shape: shape, limits: q.Limits, system: system, work: new(atomic.Uint64),
		saver: &saver{}, begins: func() { close(begun) },
	}
	go func() {
		defer close(ended)
		if _, err := p.run(t.Context(), EngineWasmtime); err != nil {
			t.Error(err)
		}
	}()
	<-begun
	for range 3 {
		runtime.GC()
	}
	select {
	case <-ended:
		t.Error("the collections waited for the program")
	default:
	}
	<-ended
}
