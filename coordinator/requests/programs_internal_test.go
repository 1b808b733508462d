package requests

import (
	"bytes"
	"context"
	"sync"
	"testing"

	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/lab/wasmtest"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

// library counts how often a blob is read.
type library struct {
	Store
	mu      sync.Mutex
	program []byte
	reads   int
}

func (l *library) ReadAll(context.Context, task.Digest, int64) ([]byte, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.reads++
	return l.program, nil
}

func (l *library) Open(context.Context, task.Digest) (storage.Blob, error) {
	return shelved{bytes.NewReader(l.program)}, nil
}

type shelved struct{ *bytes.Reader }

func (shelved) Close() error { return nil }

// A program that many jobs name is looked through once, and a smaller limit on
// memory than it can begin with is noticed all the same.
func TestProgramsAreLookedThroughOnce(t *testing.T) {
	var m wasmtest.Module
	m.Memory(2)
	m.Function("_start", "", "")
	l := &library{program: m.Bytes()}
	s := &checker{ctx: t.Context(), Config: &Config{Inspect: InspectHere}, blobs: l, programs: newPrograms()}
	digest := task.Sum(l.program)
	check := func(pages uint64) error {
		return s.checkProgram("program", digest, wasm.BaseMeter, pages*task.WasmPage)
	}
	var all sync.WaitGroup
	for range 20 {
		all.Go(func() {
			if err := check(16); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
	if err := check(2); err != nil || l.reads != 1 {
		t.Errorf("it was read %d times, %v", l.reads, err)
	}
	if err := check(1); err == nil {
		t.Error("a program of two pages was taken for one")
	}
}
