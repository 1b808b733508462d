package sandbox_test

import (
	"fmt"
	"testing"

	"github.com/sheafgrid/sheaf/lab/wasmtest"
	"github.com/sheafgrid/sheaf/task"
)

// Only wasmtime gets the output of wasm.Tune, so in these tests the other engines show what is right.

// reverseFirst is a shuffle that ignores its second operand.
var reverseFirst = []byte{0xfd, 13, 15, 14, 13, 12, 11, 10, 9, 8, 7, 6, 5, 4, 3, 2, 1, 0}

func TestOutcomesOfTunedInstructions(t *testing.T) {
	const table, sums = texts, 2 * texts
	a := newAttack()
	a.Place(table, operands())
	var size uint32
	add := func(takes string, gives byte, code ...any) {
		in := wasmtest.Instruction{Takes: takes, Gives: gives, Code: wasmtest.Code(code...)}
		a.add(wasmtest.I32(int32(sums+size)), wasmtest.Call(a.sumOf(in, table, len(operands()), true)), wasmtest.I64Store)
		size += 8
	}
	add("ff", 'f', 0x95) // div
	add("FF", 'F', 0xa3)
	add("vv", 'v', reverseFirst)
	for lane := range 4 {
		add("vv", 'f', 0xfd, wasmtest.U(231), 0xfd, 31, lane) // div, extract_lane
		add("vv", 'F', 0xfd, wasmtest.U(243), 0xfd, 33, lane/2)
		add("vv", 'f', 0xfd, wasmtest.U(231), 0xfd, wasmtest.U(225), 0xfd, 31, lane) // with neg in between
		add("i", 'v', wasmtest.Drop, wasmtest.Get(0), 0xfd, 9, 0, 4*lane)            // load_splat of the operand
		add("i", 'v', wasmtest.Drop, wasmtest.Get(0), 0xfd, 10, 0, 4*lane)
	}
	for _, n := range []int32{3, 5, 9} {
		add("i", 'i', wasmtest.I32(n), wasmtest.I32Mul)
		add("I", 'I', wasmtest.I64(int64(n)), 0x7e)
	}
	a.add(a.calls("fd_write", stdout, a.vector(sums, size), 1, result), wasmtest.Drop)
	q := request(t)
	q.Module = a.module()
	o := same(t, q)
	if o.Exit != 0 {
		t.Errorf("the program ended with %v", o.Exit)
	}
	q.Limits.Work = o.Work / 2
	same(t, q)
}

// A tuned load reads as many bytes as before, and traps even if its value is no longer used.
func TestOutcomesOfTunedLoadsAtTheEndOfMemory(t *testing.T) {
	zero := wasmtest.I32(0)
	for size, load := range map[int32][]byte{
		4:  {0xfd, 9, 0, 0},
		8:  {0xfd, 10, 0, 0},
		16: wasmtest.Code(wasmtest.V128Load, wasmtest.Set(0), zero, wasmtest.V128Load, wasmtest.Get(0), reverseFirst),
	} {
		for beyond, want := range []task.Exit{0, task.ExitMemoryBounds} {
			t.Run(fmt.Sprint(size, " bytes, ", beyond, " beyond"), func(t *testing.T) {
				var m wasmtest.Module
				m.Memory(1)
				m.Function("_start", ":", "v", zero, wasmtest.I32(task.WasmPage-size+int32(beyond)), load, 0xfd, 11, 0, 0)
				q := request(t)
				q.Module = m.Bytes()
				o := same(t, q)
				if o.Exit != want {
					t.Errorf("the program ended with %v, want %v", o.Exit, want)
				}
			})
		}
	}
}
