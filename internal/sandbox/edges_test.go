package sandbox_test

import (
	"bytes"
	"flag"
	"fmt"
	"math"
	"testing"

	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/lab/wasmtest"
	"github.com/sheafgrid/sheaf/task"
)

var (
	edgePrograms = flag.Uint64("edges", 20, "how many generated edge programs every engine runs")
	edgeSeed     = flag.Uint64("edge-seed", 0, "the seed of the first edge program")
)

// Opcodes and a type that package wasmtest does not name.
const (
	globalSet   = 0x24
	externRef   = 0x6f
	f64Copysign = 0xa6
	i32TruncF64 = 0xaa
	refNull     = 0xd0
	refFunc     = 0xd2
)

func TestOutcomesOfEdgePrograms(t *testing.T) {
	exits := map[task.Exit]int{}
	q, r := request(t), runner(t)
	q.Inputs, r.Code = nil, nil // each module runs only once
	for i := range *edgePrograms {
		seed := *edgeSeed + i
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			q.Module = wasmtest.EdgeProgram(seed)
			exits[sameWith(t, r, sandbox.Engines(), q).Exit]++
		})
	}
	t.Logf("exits: %v", exits)
}

// wasmtime 39 read 16 bytes for this load on x86-64, and trapped (GHSA-vc8c-j3xm-xj73).
func TestOutcomesOfCopysignAtTheEndOfMemory(t *testing.T) {
	var m wasmtest.Module
	m.Memory(1)
	m.Function("_start", ":", "",
		wasmtest.I32(0), wasmtest.F64(1), wasmtest.I32(task.WasmPage-8), wasmtest.F64Load, f64Copysign, wasmtest.F64Store)
	succeedsEverywhere(t, &m)
}

// wazero 1.12 loses the second operand of this select on x86-64.
func TestOutcomesOfAFloatSelectAfterAFill(t *testing.T) {
	var m wasmtest.Module
	m.Memory(1)
	zero := wasmtest.I32(0)
	m.Function("_start", ":", "F", wasmtest.Loop(
		zero, wasmtest.If(wasmtest.F64(1), wasmtest.Set(0), wasmtest.Else,
			zero, zero, wasmtest.I32(27), wasmtest.MemoryFill,
			wasmtest.Get(0), wasmtest.F64(math.NaN()), zero, wasmtest.Select, i32TruncF64, wasmtest.Drop),
		zero, wasmtest.BrIf(0)))
	q := request(t)
	q.Module = m.Bytes()
	if o := same(t, q); o.Exit != task.ExitIntOverflow {
		t.Errorf("converting a NaN to an integer ended with %v", o.Exit)
	}
}

// wasmtime needs its garbage collector for external references, although here they can only be null.
func TestOutcomesOfExternalReferences(t *testing.T) {
	for name, use := range map[string]func(*wasmtest.Module){
		"table":     func(m *wasmtest.Module) { m.Tables = [][]byte{{externRef, 1, 1, 8}} },
		"global":    func(m *wasmtest.Module) { m.Globals = [][]byte{{externRef, 1, refNull, externRef, wasmtest.End}} },
		"parameter": func(m *wasmtest.Module) { m.Function("", "x:", "") },
		"local":     func(m *wasmtest.Module) { m.Function("", ":", "x") },
		"constant":  func(m *wasmtest.Module) { m.Function("", ":", "", refNull, externRef, wasmtest.Drop) },
	} {
		t.Run(name, func(t *testing.T) {
			var m wasmtest.Module
			m.Memory(1)
			m.Function("_start", ":", "")
			use(&m)
			succeedsEverywhere(t, &m)
		})
	}
}

// eachIndex repeats an instruction with each index below n.
func eachIndex(n int, opcode []byte) (code []byte) {
	for i := range n {
		code = append(code, wasmtest.Code(opcode, wasmtest.U(i))...)
	}
	return code
}

// The smaller modules are just under maxWasmtimeDefinitions. wasmtime must leave the larger ones to wazero.
func TestModulesWithManyDefinitions(t *testing.T) {
	needsLong(t)
	for name, define := range map[string]func(m *wasmtest.Module, n int){
		"globals that one function sets": func(m *wasmtest.Module, n int) {
			m.Globals = repeated(n, wasmtest.Code(0x7f, 1, wasmtest.I32(0), wasmtest.End))
			m.Function("", ":", "", eachIndex(n, wasmtest.Code(wasmtest.I32(1), globalSet)))
		},
		"element segments that one function drops": func(m *wasmtest.Module, n int) {
			m.Table(1)
			m.Elements = repeated(n, wasmtest.Code(0, wasmtest.I32(0), wasmtest.End, 1, 0))
			m.Function("", ":", "", eachIndex(n, []byte{0xfc, 13}))
		},
		"data segments": func(m *wasmtest.Module, n int) {
			m.DataCount = wasmtest.U(n) // keeps SplitData from merging the segments
			for i := range uint32(n) {
				m.Place(i, []byte{1})
			}
		},
		"passive elements": func(m *wasmtest.Module, n int) {
			m.Elements = repeated(n/2, wasmtest.Code(1, 0, 1, 0))
		},
		"elements that are expressions": func(m *wasmtest.Module, n int) {
			m.Table(n)
			m.Elements = [][]byte{wasmtest.Code(4, wasmtest.I32(0), wasmtest.End, wasmtest.U(n), bytes.Repeat([]byte{refFunc, 0, wasmtest.End}, n))}
		},
	} {
		for _, n := range []int{9_900, 70_000} {
			t.Run(fmt.Sprint(n, " ", name), func(t *testing.T) {
				var m wasmtest.Module
				m.Memory(2)
				m.Function("_start", ":", "")
				define(&m, n)
				succeedsEverywhere(t, &m)
			})
		}
	}
}

func succeedsEverywhere(t *testing.T, m *wasmtest.Module) {
	t.Helper()
	q := request(t)
	q.Module = m.Bytes()
	if o := same(t, q); o.Exit != 0 {
		t.Errorf("the program ended with %v", o.Exit)
	}
}
