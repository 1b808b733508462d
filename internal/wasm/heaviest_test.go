package wasm_test

import (
	"testing"

	"github.com/sheafgrid/sheaf/internal/wasm"
)

func TestHeaviest(t *testing.T) {
	const localGet, localSet, brIf = 0x20, 0x21, 0x0d
	// The first local lives within one block, the second is carried into the next.
	body := code(i32(1), localSet, 1, block(0x40), i32(1), localSet, 0, localGet, 0, brIf, 0, localGet, 1, drop, end)
	names := func(entries ...any) []byte {
		list := code(entries...)
		return code(text("name"), 0, 2, text("m"), 1, len(list), list)
	}
	for what, c := range map[string]struct {
		section []byte
		want    string
	}{
		"named":       {names(2, 1, text("_start"), 2, text("heavy")), "heavy"},
		"stripped":    {code(text("producers")), ""},
		"others only": {names(1, 1, text("_start")), ""},
		"cut short":   {names(1, 2, 100, 1), ""},
		"unprintable": {names(1, 2, text("\x1b[2J")), `"\x1b[2J"`},
	} {
		a := &assembler{}
		a.Import("wasi_snapshot_preview1", "proc_exit", "i:")
		a.Function("_start", ":", "")
		a.Function("", ":", "ii", body)
		a.Custom = [][]byte{c.section}
		want := wasm.Function{Index: 2, Name: c.want, Bytes: len(body) + 1, Blocks: 4, Variables: 1}
		if got, err := wasm.Heaviest(a.Bytes()); err != nil || got != want {
			t.Errorf("%s: got %+v (%v), want %+v", what, got, err, want)
		}
	}
}
