package wasm_test

import (
	"bytes"
	"context"
	"math/rand/v2"
	"os"
	"testing"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/api"
	"github.com/tetratelabs/wazero/imports/wasi_snapshot_preview1"

	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/lab/wasmtest"
)

// comparePartitioned expects the same outcome from a module whether it runs whole, or with each function in a unit.
// It returns the number of units that were loaded.
func comparePartitioned(t *testing.T, module []byte, function string, args ...uint64) (loaded int) {
	t.Helper()
	const limit = 2e6
	ctx, metered := t.Context(), rewrite(t, module)
	core, units, err := wasm.Partition(metered, nil, wasm.PartSizes{})
	if err != nil || len(units) == 0 {
		t.Fatalf("no units: %v", err)
	}
	r := wazero.NewRuntimeWithConfig(ctx, engines()["compiler"])
	defer r.Close(ctx)
	wasi_snapshot_preview1.MustInstantiate(ctx, r)
	load := func(ctx context.Context, stack []uint64) {
		loaded++
		_, err := r.InstantiateWithConfig(ctx, units.Lookup(uint32(stack[0])), wazero.NewModuleConfig().WithArgs("app"))
		if err != nil {
			panic(err)
		}
	}
	_, err = r.NewHostModuleBuilder(wasm.LoaderModule).NewFunctionBuilder().
		WithGoFunction(api.GoFunc(load), []api.ValueType{api.ValueTypeI32}, nil).Export(wasm.LoadImport).Instantiate(ctx)
	if err != nil {
		t.Fatal(err)
	}
	got, err := instantiate(ctx, r, core, limit, function, args...)
	want := runWith(t, engines()["compiler"], metered, limit, function, args...)
	if err != nil || got != want {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
	return loaded
}

func TestPartitionKeepsResultsAndWork(t *testing.T) {
	for _, name := range []string{"sort", "trees"} {
		module, err := os.ReadFile("testdata/" + name + ".wasm")
		if err != nil {
			t.Fatal(err)
		}
		comparePartitioned(t, module, wasm.StartExport)
	}
	for seed := range uint64(30) {
		var a assembler
		a.Memory(1)
		a.Table(1)
		r := wasmtest.Random{Module: &a, Rnd: rand.New(rand.NewPCG(seed, 0))}
		a.Function("run", ":II", "", call(r.Function()), call(r.Function()))
		comparePartitioned(t, a.Bytes(), "run")
		if t.Failed() {
			t.Fatal("seed", seed)
		}
	}
}

// dispatcher's "run" calls a slot of its table twice. Slot 0 is empty, and slot 2 has a function of another type.
func dispatcher() *assembler {
	a := new(assembler)
	a.Memory(1)
	a.Table(4)
	grow := a.Function("", ":i", "", i32(1), memoryGrow)
	first := a.Function("", ":i", "", call(grow), memorySize, i32Add)
	a.Elements = append(a.Elements, code(0, i32(1), end, 3, u(first), u(a.Function("", ":", "")), u(grow)))
	once := code(get(0), wasmtest.CallIndirect(a.Type(":i")))
	a.Function("run", "i:ii", "", once, once)
	return a
}

func TestPartitionLoadsOnlyWhatRuns(t *testing.T) {
	for slot, want := range []int{0, 2, 0, 1, 0} {
		got := comparePartitioned(t, dispatcher().Bytes(), "run", uint64(slot))
		if got != want {
			t.Errorf("slot %d: loaded %d units, want %d", slot, got, want)
		}
	}
}

func TestPartitionLeavesModulesThatCouldSeeStubs(t *testing.T) {
	for name, body := range map[string][]byte{"table.get": code(i32(0), 0x25, 0, drop), "table.copy": code(i32(0), i32(1), i32(1), 0xfc, 14, 0, 0)} {
		a := dispatcher()
		a.Function("", ":", "", body)
		metered := rewrite(t, a.Bytes())
		core, units, err := wasm.Partition(metered, nil, wasm.PartSizes{})
		if err != nil || units != nil || !bytes.Equal(core, metered) {
			t.Errorf("%s: %d bytes of units, %v", name, len(units), err)
		}
	}
}

func FuzzPartition(f *testing.F) {
	a := dispatcher()
	a.Function(wasm.StartExport, ":", "")
	f.Add(a.Bytes())
	f.Add(wasm.Profile{1, wasm.Cold, 1}.AppendTo(a.Bytes()))
	seeds(func(module []byte) { f.Add(module) })
	f.Fuzz(func(t *testing.T, module []byte) {
		wasm.Units(module).Lookup(1)
		_, refusal := wasm.Check(module, wasm.ProgramRules(1024))
		metered, err := wasm.Rewrite(module, wasm.LargeMeter)
		if refusal != nil || err != nil {
			return
		}
		core, units, err := wasm.Partition(metered, wasm.ProfileOf(module), wasm.PartSizes{Unit: 200})
		if err != nil {
			t.Fatal(err)
		}
		for _, part := range [][]byte{core, units.Lookup(0)} {
			_, err := wasm.AvoidFloatSelects(part) // which validates the code
			if part != nil && err != nil {
				t.Fatal(err)
			}
		}
	})
}
