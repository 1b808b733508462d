package sandbox_test

import (
	"errors"
	"flag"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/lab/slow"
	"github.com/sheafgrid/sheaf/lab/wasmtest"
	"github.com/sheafgrid/sheaf/task"
)

var (
	mutatedPrograms = flag.Int("mutations", 12, "how many mutated programs every engine runs")
	mutationSeed    = flag.Uint64("mutation-seed", 0, "the first of their seeds")
)

// Real programs with some bytes changed do what nobody meant them to: they read
// where nothing is, branch elsewhere, never end. As long as they are valid
// programs, they do the same on every engine, and count the same.
func TestOutcomesOfMutatedPrograms(t *testing.T) {
	slow.Test(t)
	if testing.Short() {
		t.Skip("needs a run without -short: it compares engines, each in a process that no race detector sees")
	}
	programs := conforming(t)
	names := slices.Sorted(maps.Keys(programs))
	valid := func(module []byte) bool {
		_, err := wasm.Check(module, wasm.ProgramRules(256))
		return err == nil
	}
	ends := map[task.Exit]int{}
	for i := range *mutatedPrograms {
		seed := *mutationSeed + uint64(i)
		rnd := rand.New(rand.NewPCG(seed, 0))
		name := names[rnd.IntN(len(names))]
		q := programs[name]
		q.Module, q.Limits.Work = wasmtest.Mutate(q.Module, rnd, valid), 2e6
		o := sameBesideDepth(t, q)
		if t.Failed() {
			t.Fatalf("%s, mutated; again: go test ./internal/sandbox -run MutatedPrograms -mutations 1 -mutation-seed %d", name, seed)
		}
		ends[o.Exit]++
	}
	t.Logf("how they ended: %v", ends)
}

// sameBesideDepth is same, but lets the interpreter give up where calls nest
// too deeply for it.
func sameBesideDepth(t *testing.T, q sandbox.Request) sandbox.Outcome {
	t.Helper()
	var first *sandbox.Outcome
	r := runner(t)
	for _, r.Engine = range sandbox.Engines() {
		o, err := r.Run(t.Context(), q, nil)
		if r.Engine == sandbox.EngineInterpreter && errors.Is(err, sandbox.ErrEngine) {
			continue
		}
		if err != nil {
			t.Errorf("%v: %v", r.Engine, err)
			continue
		}
		if o = outcomeOf(o); first == nil {
			first = &o
		} else if !reflect.DeepEqual(o, *first) {
			t.Errorf("%v: %v after %d instructions, outputs %v; the first engine: %v after %d, %v",
				r.Engine, o.Exit, o.Work, o.Outputs, first.Exit, first.Work, first.Outputs)
		}
	}
	if first == nil {
		return sandbox.Outcome{}
	}
	sameInBrowser(t, q, *first, nil)
	return *first
}
