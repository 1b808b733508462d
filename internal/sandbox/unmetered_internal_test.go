package sandbox

import (
	"bytes"
	"errors"
	"os"
	"testing"

	"github.com/sheafgrid/sheaf/task"
)

// What has no meter is never kept, nor taken for what was kept: a volunteer's
// task would run without one.
func TestUnmeteredIsNotKept(t *testing.T) {
	module, err := os.ReadFile("testdata/guest.wasm")
	if err != nil {
		t.Fatal(err)
	}
	r := order{Request: Request{Module: module, Meter: 1, Limits: task.Limits{Memory: 1 << 20}}}
	plain, err := unmetered(&r)
	if err != nil {
		t.Fatal(err)
	}
	if metered, err := r.prepare(); err != nil || bytes.Equal(plain.module, metered.module) {
		t.Fatalf("%v, or nothing was left out", err)
	}
	for _, r := range []order{{Request: r.Request, wanted: true}, {Request: r.Request, prepared: true}} {
		if _, err := unmetered(&r); !errors.Is(err, ErrBadRequest) {
			t.Errorf("wanted %v, prepared %v: %v", r.wanted, r.prepared, err)
		}
	}
}
