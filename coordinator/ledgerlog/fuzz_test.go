package ledgerlog_test

import (
	"bytes"
	"errors"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/ledgerlog"
	"github.com/sheafgrid/sheaf/internal/integrity/publiclog"
)

// Whatever stands in the place of a file of a log, it is refused, unless it is the file.
func FuzzAnyFile(f *testing.F) {
	n := newNode(f)
	n.release(300 - begun)
	log := ledgerlog.New(n, n)
	key, err := log.Key()
	if err != nil {
		f.Fatal(err)
	}
	paths := []string{"checkpoint", "tile/0/000", "tile/0/001.p/44", "tile/1/000.p/1", "tile/entries/000", "tile/entries/001.p/44"}
	for i, path := range paths {
		b, err := source{log, nil}.Read(f.Context(), path, 1<<20)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(uint8(i), b)
		f.Add(uint8(i), b[:len(b)/2])
		f.Add(uint8(i), append(bytes.Clone(b), 0))
	}
	f.Fuzz(func(t *testing.T, file uint8, other []byte) {
		same := false
		change := func(path string, b []byte) []byte {
			if path != paths[int(file)%len(paths)] {
				return b
			}
			same = bytes.Equal(b, other)
			return other
		}
		r, err := publiclog.Open(t.Context(), source{log, change}, key)
		if err == nil {
			err = r.Entries(t.Context(), 0, r.Size, func(uint64, []byte) error { return nil })
		}
		if same != (err == nil) || err != nil && !errors.Is(err, publiclog.ErrWrong) {
			t.Errorf("the same bytes: %v, and it is read with %v", same, err)
		}
	})
}
