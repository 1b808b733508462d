//go:build !js

package journal_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	bolt "go.etcd.io/bbolt"

	"github.com/sheafgrid/sheaf/client/journal"
	"github.com/sheafgrid/sheaf/internal/wire"
)

func TestInUse(t *testing.T) {
	r := newJournal(t)
	_, err := journal.Open(r.path)
	if !errors.Is(err, journal.ErrInUse) || !strings.Contains(err.Error(), r.path) || !strings.Contains(err.Error(), "stop that process") {
		t.Errorf("got %v, want ErrInUse, the path, and what to do", err)
	}
}

func TestNewerIsRefused(t *testing.T) {
	r := newJournal(t)
	r.edit(func(tx *bolt.Tx) error {
		v := struct {
			Version uint16 `msgpack:"v"`
		}{2}
		return tx.Bucket([]byte("meta")).Put([]byte("schema"), wire.Seal(1, wire.Marshal(v)))
	})
	if _, err := journal.Open(r.path); !errors.Is(err, journal.ErrNewer) || !strings.Contains(err.Error(), "install that version") {
		t.Errorf("got %v, want ErrNewer and what to do", err)
	}
}

// edit changes the database behind the journal's back.
func (r *reopener) edit(fn func(*bolt.Tx) error) {
	r.t.Helper()
	if err := r.j.Close(); err != nil {
		r.t.Fatal(err)
	}
	db, err := bolt.Open(r.path, 0o600, &bolt.Options{NoFreelistSync: true})
	if err != nil {
		r.t.Fatal(err)
	}
	if err := errors.Join(db.Update(fn), db.Close()); err != nil {
		r.t.Fatal(err)
	}
}

// What is damaged is named, and nothing is skipped.
func TestDamagedValuesAreNamed(t *testing.T) {
	for name, c := range map[string]struct {
		bucket, key string
		value       func([]byte) []byte
		want        string
	}{
		"bit of a result":     {"results", "\x00\x00\x00\x00\x00\x00\x00\x0a", func(b []byte) []byte { b[20] ^= 1; return b }, "result of attempt 10"},
		"attempt cut short":   {"attempts", "\x00\x00\x00\x00\x00\x00\x00\x0b", func(b []byte) []byte { return b[:30] }, "attempt 000000000000000b"},
		"empty request":       {"meta", "request", func([]byte) []byte { return []byte{} }, "request"},
		"request of the past": {"meta", "session", func([]byte) []byte { return wire.Seal(3, wire.Marshal(journal.Session{ID: 5, Last: 7})) }, "request 2"},
		"kinds exchanged":     {"meta", "session", func(b []byte) []byte { return wire.Seal(4, b[13:]) }, "kind 4"},
		"no schema":           {"meta", "schema", func([]byte) []byte { return nil }, "version"},
		"orphan":              {"attempts", "\x00\x00\x00\x00\x00\x00\x00\x0a", func([]byte) []byte { return nil }, "1 results belong to attempts"},
		"attempt of another":  {"attempts", "\x00\x00\x00\x00\x00\x00\x00\x0c", nil, "under the wrong key"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newJournal(t)
			r.story()
			r.edit(func(tx *bolt.Tx) error {
				b := tx.Bucket([]byte(c.bucket))
				if c.value == nil {
					return b.Put([]byte(c.key), b.Get([]byte("\x00\x00\x00\x00\x00\x00\x00\x0b")))
				}
				v := c.value(bytes.Clone(b.Get([]byte(c.key))))
				if v == nil {
					return b.Delete([]byte(c.key))
				}
				return b.Put([]byte(c.key), v)
			})
			_, err := journal.Open(r.path)
			if !errors.Is(err, journal.ErrDamaged) || !strings.Contains(err.Error(), c.want) || !strings.Contains(err.Error(), r.path) || !strings.Contains(err.Error(), "move the file aside") {
				t.Errorf("got %v, want ErrDamaged that names %q and the path", err, c.want)
			}
		})
	}
}

func TestOtherFilesAreRefused(t *testing.T) {
	for name, content := range map[string][]byte{
		"text": []byte("dear diary\n"), "zeros": make([]byte, 64<<10), "one byte": {0},
		"long text": bytes.Repeat([]byte("dear diary\n"), 10_000),
	} {
		path := filepath.Join(t.TempDir(), "journal.db")
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := journal.Open(path); !errors.Is(err, journal.ErrDamaged) {
			t.Errorf("%s: got %v, want ErrDamaged", name, err)
		}
		if after, _ := os.ReadFile(path); !bytes.Equal(after, content) {
			t.Errorf("%s: the file was changed", name)
		}
	}
	if _, err := journal.Open(filepath.Join(t.TempDir(), "no", "folder")); err == nil {
		t.Error("a journal in no folder")
	}
	// A database of another program.
	path := filepath.Join(t.TempDir(), "journal.db")
	db, err := bolt.Open(path, 0o600, &bolt.Options{NoFreelistSync: true})
	if err != nil {
		t.Fatal(err)
	}
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := journal.Open(path); !errors.Is(err, journal.ErrDamaged) {
		t.Errorf("a database of another program: %v", err)
	}
}

// TestEmptyFile: what some file systems leave after a power cut says nothing, and keeps nobody from
// starting.
func TestEmptyFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "journal.db")
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	j, err := journal.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer j.Close()
	if s, err := j.State(); err != nil || !reflect.DeepEqual(s, journal.State{}) {
		t.Errorf("it holds %+v, %v", s, err)
	}
}

// A journal whose making was interrupted is made again.
func TestUnfinishedJournalIsMadeAgain(t *testing.T) {
	path := filepath.Join(t.TempDir(), "journal.db")
	if err := os.WriteFile(path+".new", []byte("half"), 0o600); err != nil {
		t.Fatal(err)
	}
	j, err := journal.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	j.Close()
	if _, err := os.Stat(path + ".new"); err == nil {
		t.Error("the unfinished one is still there")
	}
}
