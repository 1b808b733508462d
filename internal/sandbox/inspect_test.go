package sandbox_test

import (
	"context"
	"errors"
	"testing"

	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/task"
)

// A module is looked through without a run, and refused as a run would refuse it.
func TestInspect(t *testing.T) {
	t.Parallel()
	r, good := runner(t), module(t, "guest")
	info, err := wasm.Inspect(good)
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		module []byte
		meter  uint16
		memory uint64
		want   error
	}{
		"a program":       {good, wasm.BaseMeter, task.MaxMemory, nil},
		"too little room": {good, wasm.BaseMeter, task.WasmPage, sandbox.ErrBadProgram},
		"an import":       {module(t, "bad/import"), wasm.BaseMeter, task.MaxMemory, sandbox.ErrBadProgram},
		"text":            {[]byte("#!/bin/sh\n"), wasm.BaseMeter, task.MaxMemory, sandbox.ErrBadProgram},
		"another meter":   {good, 0x1fe, task.MaxMemory, sandbox.ErrMeter},
	} {
		pages, err := r.Inspect(t.Context(), c.module, c.meter, c.memory)
		if !errors.Is(err, c.want) || err == nil && pages != info.Memory.Min {
			t.Errorf("%s: got %d pages, %v; want %d, %v", name, pages, err, info.Memory.Min, c.want)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := r.Inspect(ctx, good, wasm.BaseMeter, task.MaxMemory); !errors.Is(err, context.Canceled) {
		t.Errorf("cancelled: got %v", err)
	}
}
