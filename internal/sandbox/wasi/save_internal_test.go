package wasi

import (
	"bytes"
	"testing"

	"github.com/sheafgrid/sheaf/internal/sandbox/dump"
	"github.com/sheafgrid/sheaf/internal/wasm"
)

// saved is what Save writes.
func saved(t testing.TB, s *System) []byte {
	t.Helper()
	var b bytes.Buffer
	w := dump.NewWriter(&b)
	s.Save(w)
	if err := w.End(); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// restored is a system that takes the place of another one. What it saves must
// be what it was made of.
func restored(t *testing.T, s *System, c Config) *System {
	t.Helper()
	state := saved(t, s)
	again, err := New(c)
	if err != nil {
		t.Fatal(err)
	}
	r := dump.NewReader(bytes.NewReader(state))
	again.Restore(r)
	if err := r.End(); err != nil {
		t.Fatalf("%v\nin %q", err, state)
	}
	again.check(t)
	if got := saved(t, again); !bytes.Equal(got, state) {
		t.Fatalf("a state became another one:\n%q\n%q", state, got)
	}
	return again
}

// Whatever stands in a saved state, it is refused or gives a system that is
// sound, and saves what it was made of.
func FuzzRestore(f *testing.F) {
	c := Config{Output: 5000, Checkpoints: true, Inputs: []Input{{Path: "a/b", Content: []byte("data")}}}
	s, err := New(c)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(saved(f, s))
	folder, err := s.create(s.out, "folder", true)
	if err != nil {
		f.Fatal(err)
	}
	file, err := s.create(folder, "file", false)
	if err != nil {
		f.Fatal(err)
	}
	file.body.writeAt([]byte("text"), 4500, &s.spare)
	s.out.quota.used = file.body.size
	file.opened = 1
	s.open = append(s.open, &descriptor{node: folder, listing: folder.list()}, &descriptor{node: file, body: &file.body, writable: true, offset: 3})
	folder.opened = 1
	f.Add(saved(f, s))
	s.remove(file)
	f.Add(saved(f, s))
	newer := c
	newer.Contract, newer.Stdin = wasm.W2, "a/b"
	if s, err = New(newer); err != nil {
		f.Fatal(err)
	}
	f.Add(saved(f, s))
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, c := range []Config{c, newer} {
			s, err := New(c)
			if err != nil {
				t.Fatal(err)
			}
			r := dump.NewReader(bytes.NewReader(b))
			s.Restore(r)
			if r.End() == nil {
				s.check(t)
				restored(t, s, c)
			}
		}
	})
}
