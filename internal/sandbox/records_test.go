package sandbox_test

import (
	"bytes"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/examples"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/lab/slow"
	"github.com/sheafgrid/sheaf/lab/wasmtest"
	"github.com/sheafgrid/sheaf/task"
)

// conforming are the programs whose outcome is the same everywhere: real ones,
// and one that uses every instruction.
func conforming(t *testing.T) map[string]sandbox.Request {
	t.Helper()
	all := map[string]sandbox.Request{}
	add := func(name string, module []byte, inputs []sandbox.InputFile, args ...string) {
		q := request(t, args...)
		q.Module = module
		if inputs != nil {
			q.Inputs = inputs
		}
		q.Limits = task.Limits{Work: 1e10, Memory: 16 << 20, Output: 1 << 20, Wall: 600_000}
		all[name] = q
	}
	for _, command := range []string{"surroundings", "read", "write", "tricks", "abort", "nest 500", "grow 300", "files 2000"} {
		add("guest "+command, module(t, "guest"), nil, strings.Fields(command)...)
	}
	for _, name := range []string{"hash", "matrix", "nbody", "sort", "trees"} {
		b, err := os.ReadFile(filepath.Join("..", "..", "internal", "wasm", "testdata", name+".wasm"))
		if err != nil {
			t.Fatal(err)
		}
		add(name, b, nil)
	}
	example := func(name string) []byte {
		b, err := fs.ReadFile(examples.Files(), name)
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	digits := example("digits/digits.csv")
	few := digits[:bytes.LastIndexByte(digits[:20_000], '\n')+1]
	add("primes", example("primes/count.wasm"), nil, "1000000", "1100000")
	add("means", example("means/tally.wasm"), []sandbox.InputFile{file("digits.csv", string(few))})
	add("digits", example("digits/train.wasm"), []sandbox.InputFile{file("digits.csv", string(few))}, "16", "0.1", "0.001", "1", "1")
	add("instructions", instructionsProgram(false), nil)
	return all
}

// Every engine gives the same bytes, exit and work as the one on record.
func TestOutcomesOnRecord(t *testing.T) {
	slow.Test(t)
	conform(t, runner(t), sandbox.Engines())
}

// conform compares what programs do on some engines with what is on record.
func conform(t *testing.T, r sandbox.Runner, engines []sandbox.Engine) {
	t.Helper()
	var first strings.Builder
	programs := conforming(t)
	for _, name := range slices.Sorted(maps.Keys(programs)) {
		var want *sandbox.Outcome
		began := time.Now()
		for _, r.Engine = range engines {
			o := run(t, r, programs[name])
			if want == nil {
				want = &o
				fmt.Fprintf(&first, "%s: %v, %d instructions, output %s\n", name, o.Exit, o.Work, o.Outputs.Digest())
			} else if !reflect.DeepEqual(o, *want) {
				t.Errorf("%s: %v gives %v after %d instructions, outputs %v; the first engine %v after %d, %v",
					name, r.Engine, o.Exit, o.Work, o.Outputs, want.Exit, want.Work, want.Outputs)
				if name == "instructions" {
					t.Errorf("these instructions differ: %s", differing(output(t, o, "stdout"), output(t, *want, "stdout")))
				}
			}
		}
		sameInBrowser(t, programs[name], *want, nil)
		t.Logf("%s: %v", name, time.Since(began).Round(time.Millisecond))
	}
	t.Logf("%d programs on %v", len(programs), engines)
	golden(t, "records", first.String())
}

// Programs made at random: -random and -random-seed say how many, and from
// where on.
var (
	randomPrograms = flag.Int("random", 3, "how many random programs every engine runs, of 60 functions each")
	randomSeed     = flag.Uint64("random-seed", 0, "the first of their seeds")
)

func TestOutcomesOfRandomPrograms(t *testing.T) {
	for i := range *randomPrograms {
		seed := *randomSeed + uint64(i)
		q := request(t)
		q.Module, q.Meter, q.Limits.Work = randomProgram(seed), wasm.BaseMeter, 1e9
		if o := same(t, q); o.Exit != 0 || t.Failed() {
			t.Fatalf("%v; again: go test ./internal/sandbox -run RandomPrograms -random 1 -random-seed %d", o.Exit, seed)
		}
	}
}

// randomProgram prints what each of 60 random functions returns.
func randomProgram(seed uint64) []byte {
	const functions, results = 60, 3 * texts
	a := newAttack()
	r := wasmtest.Random{Module: &a.Module, Rnd: rand.New(rand.NewPCG(seed, 0)), NaN: true}
	for i := range functions {
		a.add(wasmtest.I32(int32(results+8*i)), wasmtest.Call(r.Function()), wasmtest.I64Store)
	}
	v := a.vector(results, 8*functions)
	a.add(a.calls("fd_write", stdout, v, 1, result), wasmtest.Drop)
	return a.module()
}
