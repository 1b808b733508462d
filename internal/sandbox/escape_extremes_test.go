package sandbox_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/lab/slow"
)

// extremes are numbers at which arithmetic and bounds go wrong.
var extremes = []uint64{
	0, 3, 1 << 16, attackSize - 2, attackSize - 1, attackSize, 1<<31 - 1, 1 << 31, 1<<32 - 1, 1 << 32, 1<<63 - 1, 1 << 63, 1<<64 - 1,
}

// Each function of the system, called with each argument extreme in turn and
// with all of them, answers what is on record, on every engine.
func TestExtremeArguments(t *testing.T) {
	slow.Test(t)
	functions := wasm.Preview1()
	lines := make([]string, len(functions))
	t.Run("functions", func(t *testing.T) {
		for i, f := range functions {
			t.Run(f.Name, func(t *testing.T) {
				t.Parallel()
				a := newAttack()
				a.Place(16, []byte("nonesuch")) // where most arguments point to
				a.creates("file")
				a.add(opened, 0x21, 1) // into local 1
				for _, first := range []any{out, []byte{0x20, 1}} {
					a.extremes(f, first)
				}
				q := request(t)
				q.Module, q.Meter, q.Limits = a.module(), wasm.BaseMeter, a.limits
				o := same(t, q)
				lines[i] = fmt.Sprintf("%s: %v, %s\n", f.Name, o.Exit, numbers([]byte(output(t, o, "stdout"))))
			})
		}
	})
	golden(t, "extremes", strings.Join(lines, ""))
}

// extremes calls a function whose first argument is a descriptor, most often,
// and whose others all are 16.
func (a *attack) extremes(f wasm.Import, first any) {
	n := len(f.Func.Params)
	usual := func() []any {
		args := make([]any, n)
		for i := range args {
			args[i] = 16
		}
		if n > 0 {
			args[0] = first
		}
		return args
	}
	a.call(f.Name, usual()...)
	for _, v := range extremes {
		all := make([]any, n)
		for i := range n {
			args := usual()
			args[i], all[i] = v, v
			a.call(f.Name, args...)
		}
		a.call(f.Name, all...)
	}
}
