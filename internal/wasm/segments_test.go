package wasm_test

import (
	"errors"
	"testing"

	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/lab/wasmtest"
)

// Engines differ in what they do with elements that do not fit, and with
// references to things of the host, so neither gets to an engine.
func TestCheckLooksAtWhereSegmentsLie(t *testing.T) {
	elements := func(from int32, flags byte) []byte {
		return wasmtest.Code(flags, wasmtest.I32(from), wasmtest.End, 2, 0, 0)
	}
	for _, c := range []struct {
		name  string
		build func(m *wasmtest.Module)
		want  error
	}{
		{"elements at the end", func(m *wasmtest.Module) { m.Elements = append(m.Elements, elements(1, 0)) }, nil},
		{"elements over the end", func(m *wasmtest.Module) { m.Elements = append(m.Elements, elements(2, 0)) }, wasm.ErrUnsupported},
		{"elements before the beginning", func(m *wasmtest.Module) { m.Elements = append(m.Elements, elements(-1, 0)) }, wasm.ErrUnsupported},
		{"no elements, behind the end", func(m *wasmtest.Module) {
			m.Elements = append(m.Elements, wasmtest.Code(0, wasmtest.I32(4), wasmtest.End, 0))
		}, wasm.ErrUnsupported},
		{"elements for table.init", func(m *wasmtest.Module) { m.Elements = append(m.Elements, []byte{1, 0, 5, 0, 0, 0, 0, 0}) }, nil},
		{"references to the host", func(m *wasmtest.Module) {
			m.Elements = append(m.Elements, wasmtest.Code(5, 0x6f, 1, 0xd0, 0x6f, wasmtest.End))
		}, wasm.ErrUnsupported},
		{"data at the end", func(m *wasmtest.Module) { m.Place(1<<16-2, []byte("ab")) }, nil},
		{"data over the end", func(m *wasmtest.Module) { m.Place(1<<16-1, []byte("ab")) }, wasm.ErrUnsupported},
		{"data before the beginning", func(m *wasmtest.Module) { m.Place(1<<32-1, []byte("ab")) }, wasm.ErrUnsupported},
		{"no data, behind the end", func(m *wasmtest.Module) { m.Place(1<<16+1, nil) }, wasm.ErrUnsupported},
		{"data for memory.init", func(m *wasmtest.Module) { m.Data = append(m.Data, wasmtest.Code(1, wasmtest.Text("data"))) }, nil},
	} {
		var m wasmtest.Module
		m.Function("_start", ":", "")
		m.Memory(1)
		m.Table(3)
		c.build(&m)
		if _, err := wasm.Check(m.Bytes(), wasm.ProgramRules(1)); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", c.name, err, c.want)
		}
	}
}
