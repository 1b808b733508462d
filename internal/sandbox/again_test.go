package sandbox_test

import (
	"bytes"
	"strconv"
	"testing"

	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/lab/wasmtest"
	"github.com/sheafgrid/sheaf/task"
)

// beginners are programs that do nothing but begin again, for ever, and leave as
// much to lay out as they can. Each adds that to the module.
var beginners = []struct {
	name string
	work uint64 // that it has counted when it ends at a limit of 100 million
	add  func(a *attack)
}{
	{"nothing", 100_179_176, func(*attack) {}},
	{"a memory", 103_892_192, func(a *attack) { a.Memory(1 << 10) }},
	{"a memory that is used", 104_973_528, func(a *attack) {
		a.Memory(1 << 10)
		a.add(times(1<<14, wasmtest.Get(0), wasmtest.I32(1<<12), wasmtest.I32Mul, wasmtest.I32(1), wasmtest.I32Sub, wasmtest.I32(1), wasmtest.I32Store8))
	}},
	{"constants", 100_871_240, func(a *attack) { a.Globals = repeated(90_000, wasmtest.Code(0x7f, 0, wasmtest.I32(1), wasmtest.End)) }},
	{"variables", 120_644_528, func(a *attack) { a.Globals = repeated(90_000, wasmtest.Code(0x7e, 1, wasmtest.I64(1), wasmtest.End)) }},
	{"imports", 101_312_480, func(a *attack) {
		for range 9_900 {
			a.Import(wasm.SheafModule, wasm.CheckpointedImport, ":")
		}
	}},
	{"exports", 100_871_240, func(a *attack) {
		f := a.Function("", ":", "")
		for i := range 90_000 {
			a.Export(strconv.Itoa(i), wasmtest.KindFunction, f)
		}
	}},
	{"functions", 100_179_176, func(a *attack) {
		for range 90_000 {
			a.Function("", ":", "")
		}
	}},
	{"data", 105_011_368, func(a *attack) {
		a.Memory(1 << 8)
		a.Place(0, make([]byte, 1<<24))
	}},
	{"pieces of data", 100_961_240, func(a *attack) {
		for range 90_000 {
			a.Place(0, []byte{1})
		}
	}},
	{"a table", 100_267_400, func(a *attack) { a.Table(1_000_000) }},
	{"elements", 258_089_168, func(a *attack) {
		a.Table(1_000_000)
		f := a.Function("", ":", "")
		for range 2 {
			a.Elements = append(a.Elements, wasmtest.Code(0, wasmtest.I32(0), wasmtest.End, wasmtest.U(1_000_000), bytes.Repeat(wasmtest.U(f), 1_000_000)))
		}
	}},
	{"elements that wait", 129_089_040, func(a *attack) {
		f := a.Function("", ":", "")
		a.Elements = [][]byte{wasmtest.Code(1, 0, wasmtest.U(1_000_000), bytes.Repeat(wasmtest.U(f), 1_000_000))}
	}},
	{"pieces of elements", 120_644_533, func(a *attack) {
		a.Table(1)
		a.Elements = repeated(90_000, wasmtest.Code(0, wasmtest.I32(0), wasmtest.End, 1, wasmtest.U(a.Function("", ":", ""))))
	}},
}

func repeated(n int, entry []byte) [][]byte {
	list := make([][]byte, n)
	for i := range list {
		list[i] = entry
	}
	return list
}

func beginner(t testing.TB, add func(*attack), limit uint64) sandbox.Request {
	a := newAttack()
	a.mute = true
	again := a.Import(wasm.SheafModule, wasm.CheckpointedImport, ":")
	a.imports[wasm.CheckpointedImport] = imported{wasm.Import{}, again}
	add(a)
	a.call(wasm.CheckpointedImport)
	q := request(t)
	q.Module, q.Limits = a.module(), a.limits
	q.Limits.Work, q.Limits.Memory = limit, 1<<26
	return q
}

// A program that only begins again ends at its limit on work, at the same count
// on every engine.
func TestBeginningsCount(t *testing.T) {
	needsLong(t)
	for i, c := range beginners {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			if o := sameOn(t, turn(i), beginner(t, c.add, 100e6)); o.Exit != task.ExitWorkLimit || o.Work != c.work {
				t.Errorf("%v after %d instructions, want %d", o.Exit, o.Work, c.work)
			}
		})
	}
}

// BenchmarkBeginnings is what the price of beginning again was chosen by: how
// long a unit of work takes that is counted for it.
func BenchmarkBeginnings(b *testing.B) {
	for _, e := range compilers() {
		for _, c := range beginners {
			b.Run(e.String()+"/"+c.name, func(b *testing.B) {
				r := runner(b)
				r.Engine = e
				var took, work [2]float64 // ns and units
				for b.Loop() {
					for i, limit := range []uint64{1, 500e6} {
						o, err := r.Run(b.Context(), beginner(b, c.add, limit), nil)
						if err != nil {
							b.Fatal(err)
						}
						took[i] += float64(o.CPU.Nanoseconds())
						work[i] += float64(o.Work)
					}
				}
				b.ReportMetric((took[1]-took[0])/(work[1]-work[0]), "ns/unit")
				b.ReportMetric(0, "ns/op")
			})
		}
	}
}
