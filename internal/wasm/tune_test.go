package wasm_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/lab/wasmtest"
)

func tune(tb testing.TB, module []byte) []byte {
	tb.Helper()
	tuned, err := wasm.Tune(module)
	if err != nil {
		tb.Fatal(err)
	}
	return tuned
}

// tuneCase is an expression on the address in local 0. Locals 1 and 2 are f32, and locals 3 and 4 are f64.
type tuneCase struct {
	name    string
	gives   byte
	changes bool
	code    []byte
}

// tuneCases has each rule of Tune, and code that nearly matches it.
func tuneCases() []tuneCase {
	input := func(typ byte) []byte { return code(get(0), loads[typ], 0) }
	shuffle := func(last int) []byte {
		return code(input('v'), get(0), loads['v'], 16, 0xfd, 13, 3, 2, 7, 6, 0, 0, 1, 9, 11, 10, 14, 4, 5, 8, 12, last)
	}
	cases := []tuneCase{
		{"load32_splat", 'v', true, code(get(0), 0xfd, 9, 2, 4)},
		{"load64_splat", 'v', true, code(get(0), 0xfd, 10, 3, 8)},
		{"shuffle of one vector", 'v', true, shuffle(15)},
		{"shuffle of two vectors", 'v', false, shuffle(16)},
		{"sum with 3", 'i', false, code(input('i'), i32(3), i32Add)},
		{"factor that ends in 3", 'I', false, code(input('I'), i64(1<<32+3), 0x7e)},
	}
	add := func(name string, gives byte, changes bool, parts ...any) {
		cases = append(cases, tuneCase{fmt.Sprintf("%s, type %c", name, gives), gives, changes, code(parts...)})
	}
	for _, n := range []int32{-3, 2, 3, 5, 7, 9, 17} {
		name, changes := fmt.Sprint("times ", n), n == 3 || n == 5 || n == 9
		add(name, 'i', changes, input('i'), i32(n), i32Mul)
		add(name, 'I', changes, input('I'), i64(int64(n)), 0x7e)
	}
	for _, f := range []struct {
		typ                     byte
		constant                []byte
		x, y, eq, extract, last int
	}{{'f', wasmtest.F32(7), 1, 2, 0x5b, 31, 3}, {'F', f64(7), 3, 4, 0x61, 33, 1}} {
		choose := func(a, b int) []byte { return code(tee(f.x), f.constant, get(a), get(b), f.eq, wasmtest.Select) }
		lane := code(input('v'), 0xfd, f.extract, f.last)
		add("scalar", f.typ, true, input(f.typ), choose(f.x, f.x))
		add("scalar and another local", f.typ, false, input(f.typ), choose(f.x, f.y))
		add("lane", f.typ, true, lane, choose(f.x, f.x))
		add("lane that is read again", f.typ, true, lane, choose(f.x, f.x), drop, get(f.x))
		add("lane and another local", f.typ, false, lane, choose(f.x, f.y))
		add("another local and lane", f.typ, false, lane, choose(f.y, f.x))
		add("the meter's scalar", f.typ, true, input(f.typ), map[byte]int{'f': 0x91, 'F': 0x9f}[f.typ]) // sqrt
		add("the meter's lane", f.typ, true, input('v'), 0xfd, u(map[byte]int{'f': 227, 'F': 239}[f.typ]), 0xfd, f.extract, 0)
	}
	return cases
}

// module stores the expression's value for every fourth address of inputBytes.
func (c tuneCase) module() []byte {
	return floatModule("iffFF", wasmtest.Loop(get(0), i32(4), i32Mul, c.code, stores[c.gives], u(outputs),
		get(0), i32(4), i32Add, tee(0), i32(512), wasmtest.I32LtU, brIf(0)))
}

func TestTuneKeepsEveryBit(t *testing.T) {
	for _, c := range tuneCases() {
		t.Run(c.name, func(t *testing.T) {
			before := rewrite(t, c.module())
			after := tune(t, before)
			if changed := !bytes.Equal(before, after); changed != c.changes {
				t.Errorf("changed: %t, want %t", changed, c.changes)
			}
			compareTuned(t, before, after)
		})
	}
}

func TestTuneKeepsRandomPrograms(t *testing.T) {
	changed := 0
	for seed := range uint64(100) {
		before := rewrite(t, newFloatGenerator(rand.New(rand.NewPCG(seed, 5))).program())
		after := tune(t, before)
		if !bytes.Equal(before, after) {
			changed++
			t.Run(fmt.Sprint(seed), func(t *testing.T) { compareTuned(t, before, after) })
		}
	}
	if changed < 50 {
		t.Errorf("Tune changed only %d modules", changed)
	}
}

// compareTuned demands the same memory, and the same outcome with enough work and with too little.
func compareTuned(t *testing.T, before, after []byte) {
	t.Helper()
	config := engines()["interpreter"]
	got, want := memoryAfter(t, config, after), memoryAfter(t, config, before)
	if !bytes.Equal(got, want) {
		t.Error(firstDifference(got, want))
	}
	for _, limit := range []uint64{300, noLimit} {
		got, want := runWith(t, config, after, limit, "f"), runWith(t, config, before, limit, "f")
		if got != want {
			t.Errorf("with limit %d: got %+v, want %+v", limit, got, want)
		}
	}
}

func TestTuneStaysWithinTheLimitsOfEngines(t *testing.T) {
	triple := code(i32(3), i32Mul)
	mostLocals := rewrite(t, floatModule(strings.Repeat("i", 49_984), code(get(0), triple, memoryGrow, drop)))
	_, err := wasm.Inspect(tune(t, mostLocals))
	if err != nil {
		t.Error(err)
	}
	long := rewrite(t, floatModule(strings.Repeat("i", 20_000), code(get(0), bytes.Repeat(triple, 680_000), drop)))
	if !bytes.Equal(tune(t, long), long) {
		t.Error("Tune made a function longer than engines allow")
	}
}
