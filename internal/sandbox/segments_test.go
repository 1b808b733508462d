package sandbox_test

import (
	"testing"

	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/lab/wasmtest"
	"github.com/sheafgrid/sheaf/task"
)

// Code can still read data that was placed at the start, but no such elements: on every engine, whatever its own way.
func TestActiveSegmentsOnAllEngines(t *testing.T) {
	const memoryInit, tableInit = 8, 12
	for op, want := range map[int]task.Exit{memoryInit: 0, tableInit: task.ExitTableBounds} {
		m := wasmtest.Module{DataCount: []byte{1}, Elements: [][]byte{wasmtest.Code(0, wasmtest.I32(0), wasmtest.End, 1, 0)}}
		m.Memory(1)
		m.Table(1)
		m.Place(16, []byte("data"))
		m.Function("_start", ":", "", wasmtest.I32(0), wasmtest.I32(0), wasmtest.I32(1), 0xfc, op, 0, 0)
		q := request(t)
		q.Module = m.Bytes()
		for range 2 { // the second time from what was kept
			if got := sameOn(t, sandbox.Engines(), q).Exit; got != want {
				t.Errorf("instruction %d: %s, want %s", op, got, want)
			}
		}
	}
}
