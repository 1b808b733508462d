package wasi

import (
	"slices"
	"testing"

	"github.com/sheafgrid/sheaf/internal/wasm"
)

func TestCheckpointsKeepChangesToPreparedDirectories(t *testing.T) {
	c := Config{Contract: wasm.W2, Env: []string{"A=1"}, Dirs: []string{"a", "a/b", "c"}}
	s, err := New(c)
	if err != nil {
		t.Fatal(err)
	}
	s.remove(s.out.children["c"])
	if _, err := s.create(s.out.children["a"], "file", false); err != nil {
		t.Fatal(err)
	}
	s = restored(t, s, c)
	s.check(t)
	a := s.out.children["a"]
	if len(s.out.children) != 1 || s.isUnused(a) || !s.isUnused(a.children["b"]) || !slices.Equal(s.environment, []string{"PWD=/out", "A=1"}) {
		t.Errorf("restored %v with the variables %q", s.out.children, s.environment)
	}
}
