package sandbox_test

import (
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/lab/wasmtest"
	"github.com/sheafgrid/sheaf/task"
)

// callers are programs that do nothing but call the system, for ever, and leave
// as much of the work to it as they can. Each returns what it does again and
// again.
var callers = []struct {
	name  string
	build func(a *attack) []byte
}{
	{"computing", func(*attack) []byte {
		return wasmtest.Code(wasmtest.Get(0), wasmtest.I32(3), wasmtest.I32Mul, wasmtest.I32(1), wasmtest.I32Add, wasmtest.Set(0),
			wasmtest.Get(0), wasmtest.I32(0xfff8), wasmtest.I32And, wasmtest.Get(1), wasmtest.Get(0), wasmtest.I32Add, wasmtest.Tee(1), wasmtest.I32Store)
	}},
	{"a call that does nothing", func(a *attack) []byte { return a.drops("sched_yield") }},
	{"a call that is not there", func(a *attack) []byte { return a.drops("sock_shutdown", 0, 0) }},
	{"a bad descriptor", func(a *attack) []byte { return a.drops("fd_close", 99) }},
	{"the time", func(a *attack) []byte { return a.drops("clock_time_get", 0, 0, result) }},
	{"arguments", func(a *attack) []byte { return a.drops("args_get", result, texts) }},
	{"random bytes", func(a *attack) []byte { return a.drops("random_get", 0, attackSize) }},
	{"few random bytes", func(a *attack) []byte { return a.drops("random_get", 0, 16) }},
	{"subscriptions", func(a *attack) []byte { return a.drops("poll_oneoff", 0, 0, attackSize/48, result) }},
	{"reading", func(a *attack) []byte {
		a.prepared(1 << 17)
		return a.drops("fd_pread", opened, a.vector(1<<17, 1<<17), 1, 0, result+8)
	}},
	{"reading by bytes", func(a *attack) []byte {
		a.prepared(1 << 17)
		return a.drops("fd_pread", opened, a.bytewise(), 1024, 0, result+8)
	}},
	{"writing", func(a *attack) []byte {
		a.prepared(1 << 17)
		return a.drops("fd_pwrite", opened, a.vector(0, 1<<17), 1, 0, result+8)
	}},
	{"writing by bytes", func(a *attack) []byte {
		a.prepared(1 << 17)
		return a.drops("fd_pwrite", opened, a.bytewise(), 1024, 0, result+8)
	}},
	{"a file that grows", func(a *attack) []byte {
		a.prepared(0)
		return wasmtest.Code(a.drops("fd_pwrite", opened, a.vector(0, 1<<17), 1, 0, result+8), a.drops("fd_filestat_set_size", opened, 0))
	}},
	{"a short file that grows", func(a *attack) []byte {
		a.prepared(0)
		return wasmtest.Code(a.drops("fd_pwrite", opened, a.vector(0, 1<<15), 1, 0, result+8), a.drops("fd_filestat_set_size", opened, 0))
	}},
	{"the last byte of a long file", func(a *attack) []byte {
		a.prepared(0)
		return wasmtest.Code(a.drops("fd_pwrite", opened, a.vector(0, 1), 1, 1<<20-1, result+8), a.drops("fd_filestat_set_size", opened, 0))
	}},
	{"a byte of each part of a file", func(a *attack) []byte {
		a.prepared(0)
		b := a.drops("fd_filestat_set_size", opened, 1<<20)
		for end := 1 << 16; end <= 1<<20; end += 1 << 16 {
			b = append(b, a.drops("fd_pwrite", opened, a.vector(0, 1), 1, end-1, result+8)...)
		}
		return append(b, a.drops("fd_filestat_set_size", opened, 0)...)
	}},
	{"a long path", func(a *attack) []byte {
		a.path("path_create_directory", out, "a")
		p, n := a.put(strings.Repeat("a/../", 800) + "b")
		return a.drops("path_filestat_get", out, 0, p, n, result)
	}},
	{"a long name", func(a *attack) []byte {
		p, n := a.put(strings.Repeat("a", 250))
		return wasmtest.Code(a.drops("path_create_directory", out, p, n), a.drops("path_remove_directory", out, p, n))
	}},
	{"files that come and go", func(a *attack) []byte {
		p, n := a.put("a")
		return wasmtest.Code(a.drops("path_open", out, 0, p, n, create, write, 0, 0, result), a.drops("fd_close", opened), a.drops("path_unlink_file", out, p, n))
	}},
	{"a list of files", func(a *attack) []byte {
		a.add(many(a, out))
		return a.drops("fd_readdir", out, 0, 1<<17, 0, result)
	}},
	{"a list that changes", func(a *attack) []byte {
		a.add(many(a, out))
		p, n := a.put("a")
		return wasmtest.Code(a.drops("path_create_directory", out, p, n), a.drops("fd_readdir", out, 0, 0, 0, result), a.drops("path_remove_directory", out, p, n))
	}},
	{"a folder that moves", func(a *attack) []byte {
		a.path("path_create_directory", out, "a")
		a.opens(out, "a")
		a.add(many(a, opened))
		p, n := a.put("a")
		q, m := a.put("b")
		return wasmtest.Code(a.drops("path_rename", out, p, n, out, q, m), a.drops("path_rename", out, q, m, out, p, n))
	}},
}

// drops makes a call and forgets its answer.
func (a *attack) drops(name string, args ...any) []byte {
	return wasmtest.Code(a.calls(name, args...), wasmtest.Drop)
}

// prepared opens a file of so many bytes, before the loop.
func (a *attack) prepared(size int) {
	a.creates("file")
	a.call("fd_pwrite", opened, a.vector(0, uint32(size)), 1, 0, result+8)
}

// bytewise are as many pieces as a call takes, of a byte each.
func (a *attack) bytewise() uint32 {
	pieces := make([]uint32, 2*1024)
	for i := range 1024 {
		pieces[2*i+1] = 1
	}
	return a.vector(pieces...)
}

// many makes a thousand folders.
func many(a *attack, fd any) []byte {
	p, n := a.put("aaa")
	var name []byte
	for i := range 3 {
		name = append(name, wasmtest.Code(wasmtest.I32(int32(p)+int32(i)), wasmtest.Get(0), wasmtest.I32(int32(4*i)), 0x76, /* shr_u */
			wasmtest.I32(15), wasmtest.I32And, wasmtest.I32('a'), wasmtest.I32Add, wasmtest.I32Store8)...)
	}
	return times(1000, name, a.drops("path_create_directory", fd, p, n))
}

func caller(t testing.TB, build func(*attack) []byte, limit uint64) sandbox.Request {
	a := newAttack()
	a.mute = true
	loop := build(a)
	a.add(wasmtest.Loop(loop, wasmtest.Br(0)))
	q := request(t)
	q.Module, q.Meter, q.Limits = a.module(), wasm.BaseMeter, a.limits
	q.Limits.Work, q.Limits.Output = limit, 2<<20
	return q
}

// A program that only calls ends at its limit on work, at the same count on
// every engine.
func TestCallsCount(t *testing.T) {
	for _, c := range callers {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			const limit = 10e6
			if o := same(t, caller(t, c.build, limit)); o.Exit != task.ExitWorkLimit || o.Work > limit+1<<20 {
				t.Errorf("%v after %d instructions", o.Exit, o.Work)
			}
		})
	}
}

// So does a program whose steps do nothing and have no end.
func TestStepsCount(t *testing.T) {
	for name, step := range map[string]func(a *attack){
		"nothing":     func(a *attack) { a.Function("step", ":i", "", wasmtest.I32(0)) },
		"sched_yield": func(a *attack) { a.Export("step", wasmtest.KindFunction, a.imports["sched_yield"].index) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := newAttack()
			step(a)
			a.Function("init", ":", "")
			a.Function("result", ":", "")
			q := request(t)
			q.Module, q.Limits.Work = a.module(), 10e6
			if o := same(t, q); o.Exit != task.ExitWorkLimit || o.Work > q.Limits.Work+4000 {
				t.Errorf("%v after %d instructions", o.Exit, o.Work)
			}
		})
	}
}

// BenchmarkCallWeights is what the weights of calls were chosen by: how long a
// unit of work takes that is counted for calls, and one of a program that
// computes.
func BenchmarkCallWeights(b *testing.B) {
	for _, e := range compilers() {
		for _, c := range callers {
			b.Run(e.String()+"/"+c.name, func(b *testing.B) {
				r := runner(b)
				r.Engine = e
				var took [2]float64 // ns
				work := [2]uint64{10e6, 1e9}
				for b.Loop() {
					for i, limit := range work {
						o, err := r.Run(b.Context(), caller(b, c.build, limit), nil)
						if err != nil {
							b.Fatal(err)
						}
						took[i] += float64(o.CPU.Nanoseconds())
					}
				}
				b.ReportMetric((took[1]-took[0])/float64(b.N)/float64(work[1]-work[0]), "ns/unit")
				b.ReportMetric(0, "ns/op")
			})
		}
	}
}
