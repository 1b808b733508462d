package wasm_test

import (
	"bytes"
	"reflect"
	"testing"

	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/lab/kernels"
	"github.com/sheafgrid/sheaf/lab/wasmtest"
)

func TestSplitData(t *testing.T) {
	for name, c := range map[string]struct {
		second uint32 // where "xy" lies; "abc" lies at 65537
		count  []byte
		image  string // from 65536 on; "": the module stays whole
	}{
		"with a gap":             {second: 65541, image: "\x00abc\x00xy"},
		"the later one wins":     {second: 65536, image: "xybc"},
		"far apart":              {second: 1 << 29},
		"outside of the memory":  {second: 1 << 31},
		"code may name segments": {second: 65541, count: []byte{2}},
	} {
		m := wasmtest.Module{DataCount: c.count}
		m.Memory(1 << 14)
		m.Place(65537, []byte("abc"))
		m.Place(c.second, []byte("xy"))
		rest, image, err := wasm.SplitData(m.Bytes())
		if err != nil || string(image.Bytes) != c.image || bytes.Equal(rest, m.Bytes()) != (c.image == "") {
			t.Errorf("%s: image %q, %v; want %q", name, image.Bytes, err, c.image)
		}
		if info, err := wasm.Inspect(rest); c.image != "" && (err != nil || image.At != 65536 || info.Layout.Data != 0) {
			t.Errorf("%s: image at %d, and %d bytes of data stay, %v", name, image.At, info.Layout.Data, err)
		}
	}
}

func TestStripCodeKeepsAllElse(t *testing.T) {
	module, rules := kernels.Guest(), wasm.ProgramRules(1<<16)
	want, _ := wasm.Check(module, rules)
	want.Custom = nil
	stripped, _ := wasm.StripCode(module)
	if got, err := wasm.Check(stripped, rules); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, %v; want %+v", got, err, want)
	}
	if s, err := wasm.Look(stripped); err != nil || s.Instructions != 2*want.Functions {
		t.Errorf("%d instructions stay in %d functions, %v", s.Instructions, want.Functions, err)
	}
}
