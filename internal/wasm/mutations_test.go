package wasm_test

import (
	"context"
	"flag"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/tetratelabs/wazero/imports/wasi_snapshot_preview1"

	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/lab/slow"
	"github.com/sheafgrid/sheaf/lab/wasmtest"
)

var mutatedPrograms = flag.Int("mutations", 16, "how many mutated programs are compared before and after rewriting")

// Real programs with some bytes changed, as long as they are valid, do the same
// on both engines, before and after rewriting.
func TestMutatedPrograms(t *testing.T) {
	slow.Test(t)
	if racing {
		t.Skip("needs minutes under the race detector; run it without -race")
	}
	ctx := context.Background()
	l := newLaboratory(t)
	for _, r := range l {
		wasi_snapshot_preview1.MustInstantiate(ctx, r)
	}
	valid := func(module []byte) bool {
		_, err := wasm.Check(module, wasm.ProgramRules(256))
		return err == nil
	}
	ended := 0
	for seed := range uint64(*mutatedPrograms) {
		rnd := rand.New(rand.NewPCG(seed, 6))
		name := programs[rnd.IntN(len(programs))].name
		if l.sameBeforeAndAfter(t, wasmtest.Mutate(testdata(t, name), rnd, valid)) {
			ended++
		}
		if t.Failed() {
			t.Fatalf("%s, mutated with seed %d", name, seed)
		}
	}
	if ended < *mutatedPrograms/5 {
		t.Errorf("%d of %d came to their end: too few to show anything", ended, *mutatedPrograms)
	}
}

// sameBeforeAndAfter reports whether a program came to its end within a small
// limit: only then can it be run without a meter.
func (l laboratory) sameBeforeAndAfter(t *testing.T, module []byte) bool {
	t.Helper()
	const limit = 2_000_000
	metered := rewrite(t, module)
	want := l.start(t, "compiler", metered, limit)
	got := l.start(t, "interpreter", metered, limit)
	if tooDeep(want) || tooDeep(got) {
		return false
	}
	if got != want {
		t.Errorf("the interpreter gives %+v, the compiler %+v", got, want)
	}
	if want.overLimit(limit) {
		return false
	}
	plain, err := wasm.ReplaceEagerly(module)
	if err != nil {
		t.Fatal(err)
	}
	for engine := range l {
		if got := l.start(t, engine, plain, 0); !tooDeep(got) && (got.output != want.output || got.trap != want.trap) {
			t.Errorf("before it was rewritten, the %s gives %+v, then %+v", engine, got, want)
		}
	}
	if slow := l.start(t, "compiler", slowly(t, module), 0); want.trap == "" && slow.count != want.count {
		t.Errorf("counted %d, slowly %d", want.count, slow.count)
	}
	return true
}

func (l laboratory) start(t *testing.T, engine string, module []byte, limit uint64) outcome {
	t.Helper()
	o, err := instantiate(context.Background(), l[engine], module, limit, wasm.StartExport)
	if err != nil {
		t.Fatalf("%s: %v", engine, err)
	}
	return o
}

// tooDeep: how deep calls may nest is the engine's to say where nothing counts
// them.
func tooDeep(o outcome) bool { return strings.Contains(o.trap, "stack overflow") }
