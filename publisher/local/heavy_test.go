package local

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/lab/wasmtest"
)

func TestExplainMemory(t *testing.T) {
	withBlocks := func(n int) string {
		var m wasmtest.Module
		m.Function("_start", ":", "", bytes.Repeat([]byte{0x02, 0x40, 0x0b}, n))
		path := filepath.Join(t.TempDir(), "a.wasm")
		if err := os.WriteFile(path, m.Bytes(), 0o644); err != nil {
			t.Fatal(err)
		}
		return path
	}
	heavy, light := withBlocks(20_000), withBlocks(19_000)
	for _, c := range []struct {
		path  string
		err   error
		named bool
	}{
		{heavy, sandbox.ErrNoMemory, true},
		{heavy, sandbox.ErrOutgrown, true},
		{heavy, sandbox.ErrWallLimit, false},
		{heavy, nil, false},
		{light, sandbox.ErrNoMemory, false},
		{"gone.wasm", sandbox.ErrNoMemory, false},
	} {
		got := ExplainMemory(c.path, c.err)
		if c.named && !strings.Contains(got.Error(), "compiling a.wasm ran out of memory. Function number 0 ") || !c.named && !errors.Is(got, c.err) {
			t.Errorf("%s, %v: got %v", c.path, c.err, got)
		}
	}
}
