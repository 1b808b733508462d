package sandbox_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/task"
)

const digits = "../../examples/digits/digits.csv"

// conformance says what the programs of this repository need to do something;
// one that is not here runs without anything.
var conformance = map[string]struct {
	args   []string
	inputs map[string]string // a file's path under /in, and what is there
	after  string            // it reads what this program leaves, as a reduction does
}{
	"testdata/guest.wasm":              {args: []string{"count", "3000000"}},
	"testdata/ported.wasm":             {args: []string{"sub/a"}, inputs: map[string]string{"sub/a": digits}},
	"testdata/places.wasm":             {args: []string{"/in/digits.csv", "70000", "all"}, inputs: map[string]string{"digits.csv": digits}},
	"testdata/card.wasm":               {args: []string{"/in/model", "2", "1"}, inputs: map[string]string{"model": digits}},
	"../../examples/digits/train.wasm": {args: []string{"16", "0.05", "0.001", "1"}, inputs: map[string]string{"digits.csv": digits}},
	"../../examples/digits/rank.wasm":  {after: "../../examples/digits/train.wasm"},
	"../../examples/means/tally.wasm":  {inputs: map[string]string{"digits.csv": digits}},
	"../../examples/means/means.wasm":  {after: "../../examples/means/tally.wasm"},
	"../../examples/primes/count.wasm": {args: []string{"0", "1000000"}},
	"../../examples/primes/sum.wasm":   {after: "../../examples/primes/count.wasm"},
}

// Every program gives the same bytes, the same work and the same exit on every
// engine: in full on those that compile, and its beginning, up to a limit on
// work, on the interpreter too. The first is under contract w2, the second under w1.
func TestEveryProgramIsTheSameOnEveryEngine(t *testing.T) {
	needsLong(t)
	var programs []string
	for _, pattern := range []string{"testdata/*.wasm", "testdata/traps/*.wasm", "../../internal/wasm/testdata/*.wasm", "../../examples/*/*.wasm"} {
		found, err := filepath.Glob(pattern)
		if err != nil || len(found) == 0 {
			t.Fatalf("%s: %d programs, %v", pattern, len(found), err)
		}
		programs = append(programs, found...)
	}
	for _, path := range programs {
		t.Run(strings.TrimLeft(path, "./"), func(t *testing.T) {
			t.Parallel()
			q := conformanceRequest(t, path)
			o := sameOn(t, compilers(), q)
			t.Logf("%v, %d instructions, output %s", o.Exit, o.Work, o.Outputs.Digest())
			if o.Exit == task.ExitStackOverflow {
				return // deeper than the interpreter goes
			}
			q.Limits.Work = 5e6
			q.Meter = wasm.MeterUnder(wasm.W1, q.Meter)
			same(t, q)
		})
	}
}

func conformanceRequest(t *testing.T, path string) sandbox.Request {
	t.Helper()
	read := func(path string) string {
		b, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return string(b)
	}
	c := conformance[path]
	q := sandbox.Request{
		Module: []byte(read(path)), Meter: wasm.FolderMatrixMeter, Args: c.args, Seed: 1,
		Limits: task.Limits{Work: 20e9, Memory: 64 << 20, Output: 1 << 20, Wall: 600_000},
	}
	if info, err := wasm.Inspect(q.Module); err == nil && info.Meter() == wasm.TensorMeter {
		q.Meter, q.Limits.Tensors = wasm.FolderTensorMeter, 16<<20
	}
	for name, content := range c.inputs {
		q.Inputs = append(q.Inputs, file(name, read(content)))
	}
	if c.after != "" {
		before := run(t, runner(t), conformanceRequest(t, c.after))
		for i, f := range before.Outputs {
			q.Inputs = append(q.Inputs, file(fmt.Sprintf("%010d/%s", 0, f.Name), string(before.Contents[i])))
		}
	}
	return q
}
