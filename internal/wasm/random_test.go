package wasm_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/tetratelabs/wazero"

	"github.com/sheafgrid/sheaf/lab/wasmtest"
)

// randomProgram exports five random functions, as f0 to f4.
func randomProgram(source rand.Source, nan bool) []byte {
	var m wasmtest.Module
	m.Memory(1)
	r := wasmtest.Random{Module: &m, Rnd: rand.New(source), NaN: nan}
	for i := range 5 {
		m.Export(fmt.Sprint("f", i), wasmtest.KindFunction, r.Function())
	}
	return m.Bytes()
}

// laboratory runs random programs on both engines, again and again.
type laboratory map[string]wazero.Runtime

func newLaboratory(tb testing.TB) laboratory {
	l := laboratory{}
	for name, config := range engines() {
		l[name] = wazero.NewRuntimeWithConfig(context.Background(), config)
		tb.Cleanup(func() { _ = l[name].Close(context.Background()) })
	}
	return l
}

func (l laboratory) run(t *testing.T, engine string, module []byte, function string) outcome {
	t.Helper()
	o, err := instantiate(context.Background(), l[engine], module, noLimit, function)
	if err != nil {
		t.Fatalf("%s: %v", engine, err)
	}
	return o
}

// check: whatever a program computes, rewriting it changes no result on either
// engine, and both count what the obvious meter counts.
func (l laboratory) check(t *testing.T, module []byte, functions ...string) {
	t.Helper()
	metered, slow := rewrite(t, module), slowly(t, module)
	for _, f := range functions {
		want := l.run(t, "interpreter", slow, f)
		if want.trap != "" {
			t.Errorf("%s: %s", f, want.trap)
		}
		for engine := range l {
			if got := l.run(t, engine, metered, f); got != want {
				t.Errorf("%s, rewritten, on the %s: %+v, want %+v", f, engine, got, want)
			}
			if got := l.run(t, engine, module, f); got.results != want.results || got.trap != "" {
				t.Errorf("%s on the %s: %+v, want %+v", f, engine, got, want)
			}
		}
	}
}

// checkNaN: where a program looks at the bits of NaNs, it sees the same on
// both engines.
func (l laboratory) checkNaN(t *testing.T, module []byte, functions ...string) {
	t.Helper()
	metered := rewrite(t, module)
	for _, f := range functions {
		if c, i := l.run(t, "compiler", metered, f), l.run(t, "interpreter", metered, f); c != i {
			t.Errorf("%s: %+v on the compiler, %+v on the interpreter", f, c, i)
		}
	}
}

func TestRandomPrograms(t *testing.T) {
	if racing {
		t.Skip("needs minutes under the race detector; run it without -race")
	}
	l := newLaboratory(t)
	for seed := range uint64(20) {
		l.check(t, randomProgram(rand.NewPCG(seed, 3), false), "f0", "f1", "f2", "f3", "f4")
		l.checkNaN(t, randomProgram(rand.NewPCG(seed, 4), true), "f0", "f1", "f2", "f3", "f4")
		if t.Failed() {
			t.Fatalf("with seed %d", seed)
		}
	}
}

// script is a source of numbers that a fuzzer can change one by one.
type script struct {
	b    []byte
	rest rand.PCG
}

func (s *script) Uint64() uint64 {
	if len(s.b) == 0 {
		return s.rest.Uint64()
	}
	v := uint64(s.b[0]) * 0x0101_0101_0101_0101
	s.b = s.b[1:]
	return v
}

func FuzzRandomPrograms(f *testing.F) {
	for seed := range byte(5) {
		f.Add([]byte{seed, 7 * seed, 50 * seed, 255 - seed, 130})
	}
	l := newLaboratory(f)
	f.Fuzz(func(t *testing.T, b []byte) { // f4 may call all others
		l.check(t, randomProgram(&script{b: b}, false), "f4")
		l.checkNaN(t, randomProgram(&script{b: b}, true), "f4")
	})
}
