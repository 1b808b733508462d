package consensus

import (
	"bytes"
	"fmt"
	"runtime"
	"testing"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
)

// TestLogStoreIsRaftWAL has entries of many sizes written by raft-wal alone and through the
// memory that is used again, in turns: each reads what the other wrote.
func TestLogStoreIsRaftWAL(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows lacks the way to sync a directory that raft-wal alone uses")
	}
	dir := t.TempDir()
	open := func(c wal.Codec) (*wal.WAL, error) {
		if c == nil {
			return wal.Open(dir)
		}
		return wal.Open(dir, wal.WithCodec(c))
	}
	entry := func(i uint64) *raft.Log {
		size := int(i*i*i) % 5000
		return &raft.Log{Index: i, Term: 1 + i/10, Data: bytes.Repeat([]byte{byte(i)}, size), Extensions: fmt.Appendf(nil, "%d", i)}
	}
	last := uint64(0)
	for turn := range 6 {
		var w interface {
			raft.LogStore
			Close() error
		}
		var err error
		if turn%2 == 0 {
			own := &logStore{codec: &codec{}}
			own.WAL, err = open(own.codec)
			w = own
		} else {
			w, err = open(nil)
		}
		if err != nil {
			t.Fatalf("turn %d: %v", turn, err)
		}
		for n := range 12 { // entries at once
			var entries []*raft.Log
			for range n + 1 {
				last++
				entries = append(entries, entry(last))
			}
			if err := w.StoreLogs(entries); err != nil {
				t.Fatal(err)
			}
		}
		for i := uint64(1); i <= last; i++ {
			var got raft.Log
			want := entry(i)
			if err := w.GetLog(i, &got); err != nil || got.Term != want.Term || !bytes.Equal(got.Data, want.Data) || !bytes.Equal(got.Extensions, want.Extensions) {
				t.Fatalf("turn %d, entry %d: %v, it has %d bytes, want %d", turn, i, err, len(got.Data), len(want.Data))
			}
		}
		if err := w.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
