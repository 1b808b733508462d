package wasm_test

import (
	"os"
	"testing"

	"github.com/sheafgrid/sheaf/internal/wasm"
)

func TestLook(t *testing.T) {
	const loop, block, f32Load, f32Store, f32Mul, vectorLoad = 0x03, 0x02, 0x2a, 0x38, 0x94, 0x00
	scale := code(i32(0), i32(0), byte(f32Load), 2, 0, i32(0), byte(f32Load), 2, 0, byte(f32Mul), byte(f32Store), 2, 0)
	in := func(kind byte, parts ...any) []byte { return code(kind, 0x40, code(parts...), end) }
	vector := code(i32(0), byte(0xfd), byte(vectorLoad), 4, 0, drop)
	for name, c := range map[string]struct {
		body []byte
		want wasm.Survey
	}{
		"no loop":            {scale, wasm.Survey{Instructions: 8}},
		"a loop":             {in(loop, scale), wasm.Survey{Instructions: 10, FloatLoops: 1}},
		"in a block":         {in(loop, in(block, scale)), wasm.Survey{Instructions: 12, FloatLoops: 1}},
		"only the innermost": {in(loop, scale, in(loop, scale)), wasm.Survey{Instructions: 19, FloatLoops: 1}},
		"around integers":    {in(loop, scale, in(loop)), wasm.Survey{Instructions: 12}},
		"on vectors":         {in(loop, scale, vector), wasm.Survey{Instructions: 13, Vectors: 1}},
	} {
		if got, err := wasm.Look(program(c.body).Bytes()); err != nil || got != c.want {
			t.Errorf("%s: got %+v (%v), want %+v", name, got, err, c.want)
		}
	}
	if _, err := wasm.Look([]byte("no module")); err == nil {
		t.Error("what is no module was looked at")
	}
}

// A stack above data is told from one below them, and from other first globals:
// Go's begins at 0, and a heap grows up.
func TestLookAtStacks(t *testing.T) {
	frame := func(op byte) []byte { return code(0x23, 0, i32(16), op, 0x24, 0) }
	for name, c := range map[string]struct {
		data    uint32
		pointer int32
		body    []byte
		want    bool
	}{
		"above data":   {1024, 60_000, frame(i32Sub), true},
		"below data":   {16_384, 16_384, frame(i32Sub), false},
		"of Go":        {1024, 0, frame(i32Sub), false},
		"a heap":       {1024, 60_000, frame(i32Add), false},
		"never in use": {1024, 60_000, nil, false},
	} {
		a := program(c.body)
		a.Globals = [][]byte{code(typeI32, 1, i32(c.pointer), end)}
		a.Place(c.data, []byte("data"))
		if got, err := wasm.Look(a.Bytes()); err != nil || got.StackAbove != c.want {
			t.Errorf("%s: got %v (%v), want %v", name, got.StackAbove, err, c.want)
		}
	}
}

// The examples were built with vectors where that helps; the C library alone
// has no loop that is worth a hint.
func TestLookAtPrograms(t *testing.T) {
	for path, vectors := range map[string]bool{"../../examples/digits/train.wasm": true, "../../internal/sandbox/testdata/places.wasm": false} {
		stackAbove := !vectors // examples are linked with --stack-first
		b, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if s, err := wasm.Look(b); err != nil || s.Vectors > 0 != vectors || s.FloatLoops > 0 && !vectors || s.StackAbove != stackAbove {
			t.Errorf("%s: %+v, %v", path, s, err)
		}
	}
}
