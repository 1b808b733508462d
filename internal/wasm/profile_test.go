package wasm_test

import (
	"bytes"
	"slices"
	"testing"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/imports/wasi_snapshot_preview1"

	"github.com/sheafgrid/sheaf/internal/wasm"
)

func TestProfileRecordsTheFirstRunOfEachFunction(t *testing.T) {
	var a assembler
	a.Import(wasi_snapshot_preview1.ModuleName, "fd_write", "iiii:i")
	a.Memory(1)
	common := a.Function("", ":", "i")
	a.Function("never", ":", "")
	a.Function("first", ":", "", call(common), call(common))
	a.Function("second", ":", "", call(common))
	reporting, profile, err := wasm.ReportCalls(a.Bytes(), 64)
	if err != nil {
		t.Fatal(err)
	}
	r := wazero.NewRuntime(t.Context())
	defer r.Close(t.Context())
	wasi_snapshot_preview1.MustInstantiate(t.Context(), r)
	for run, name := range []string{"first", "second"} {
		var calls bytes.Buffer
		_, err := r.InstantiateWithConfig(t.Context(), reporting, wazero.NewModuleConfig().WithStdout(&calls).WithStartFunctions(name))
		if err == nil {
			err = profile.Record(byte(run), calls.Bytes())
		}
		if err != nil || calls.Len() != 8 {
			t.Fatalf("%s: %v, %v", name, calls.Bytes(), err)
		}
	}
	published, err := wasm.Strip(profile.AppendTo(a.Bytes()))
	got := wasm.ProfileOf(published)
	if err != nil || !slices.Equal(got, wasm.Profile{0, wasm.Cold, 0, 1}) {
		t.Errorf("got %v, %v", got, err)
	}
	err = profile.Record(0, []byte("hello\n"))
	if err == nil {
		t.Error("a script's own output was taken for calls")
	}
}
