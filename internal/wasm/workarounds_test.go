package wasm_test

import (
	"bytes"
	"math"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/tetratelabs/wazero"

	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/lab/wasmtest"
)

// withWorkarounds returns a metered module before and after both workarounds.
func withWorkarounds(t *testing.T, m *wasmtest.Module) (before, after []byte) {
	t.Helper()
	before = rewrite(t, m.Bytes())
	after, err := wasm.AvoidFloatSelects(before)
	if err == nil {
		after, err = wasm.AvoidRemainders(after)
	}
	if err != nil {
		t.Fatal(err)
	}
	return before, after
}

func interpret(t *testing.T, module []byte, args ...uint64) outcome {
	t.Helper()
	return runWith(t, wazero.NewRuntimeConfigInterpreter(), module, 1e9, "f", args...)
}

func TestWorkaroundsKeepResultsAndWork(t *testing.T) {
	changed := 0
	for seed := range uint64(200) {
		var m wasmtest.Module
		m.Memory(1)
		r := wasmtest.Random{Module: &m, Rnd: rand.New(rand.NewPCG(seed, 0)), NaN: true}
		m.Function("f", ":I", "", wasmtest.Call(r.Function()))
		before, after := withWorkarounds(t, &m)
		if got, want := interpret(t, after), interpret(t, before); !reflect.DeepEqual(got, want) {
			t.Errorf("seed %d: got %+v, want %+v", seed, got, want)
		}
		if !bytes.Equal(before, after) {
			changed++
		}
	}
	if changed < 100 {
		t.Errorf("the workarounds changed only %d modules", changed)
	}
}

func TestAvoidedRemaindersOfExtremeNumbers(t *testing.T) {
	for signature, opcodes := range map[string][]int{"ii:i": {0x6f, 0x70}, "II:I": {0x81, 0x82}} {
		numbers := []uint64{0, 1, 7, 1 << 31, math.MaxUint32 - 2, math.MaxUint32}
		if signature == "II:I" {
			numbers = append(numbers, 1<<63, math.MaxUint64-2, math.MaxUint64)
		}
		for _, opcode := range opcodes {
			var m wasmtest.Module
			m.Memory(1)
			m.Function("f", signature, "", wasmtest.Get(0), wasmtest.Get(1), opcode)
			before, after := withWorkarounds(t, &m)
			for _, a := range numbers {
				for _, b := range numbers {
					if got, want := interpret(t, after, a, b), interpret(t, before, a, b); !reflect.DeepEqual(got, want) {
						t.Errorf("opcode %#x of %#x and %#x: got %+v, want %+v", opcode, a, b, got, want)
					}
				}
			}
		}
	}
}

// The meter takes a function past the limits that apply to a publisher's module.
func TestWorkaroundsAcceptTheLargestFunctions(t *testing.T) {
	const nesting, height = 10_000, 100_000
	times := func(n int, parts ...any) []byte { return bytes.Repeat(wasmtest.Code(parts...), n) }
	var m wasmtest.Module
	m.Memory(1)
	m.Function("f", ":", "", times(height, wasmtest.I32(0)),
		times(nesting, 0x03, wasmtest.Empty), times(nesting, wasmtest.End), times(height, wasmtest.Drop))
	withWorkarounds(t, &m)
}
