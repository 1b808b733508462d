package serve

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/internal/fsutil"
)

const (
	recordFormat = 1
	maxRecord    = 1 << 20 // bytes
)

// header is what all of the API's stored objects have.
type header struct {
	ID        string `json:"id"`
	Object    string `json:"object"`
	CreatedAt int64  `json:"created_at"`
}

// newHeader returns a header whose ID sorts by time.
func newHeader(object, prefix string) header {
	now := time.Now()
	return header{fmt.Sprintf("%s%016x%.8s", prefix, now.UnixNano(), rand.Text()), object, now.Unix()}
}

func (h header) id() string { return h.ID }

type object interface{ id() string }

type record[T object] struct {
	Format int `json:"format"`
	Value  T   `json:"value"`
}

// table keeps objects in memory, and each in a file. A change shows only once it is on the disk.
type table[T object] struct {
	dir   string
	mu    sync.Mutex
	items map[string]T
}

func (t *table[T]) open(dir string) error {
	t.dir, t.items = dir, map[string]T{}
	if err := fsutil.MkdirAllSync(dir, 0o700); err != nil {
		return err
	}
	entries, err := fsutil.Contents(dir)
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		if filepath.Ext(path) != ".json" {
			continue
		}
		var r record[T]
		text, err := fsutil.ReadRegular(path, maxRecord)
		if err == nil {
			err = json.Unmarshal(text, &r)
		}
		if r.Format != recordFormat && r.Format != 0 {
			return fmt.Errorf("%s uses format %d, but this version reads format %d; update sheaf", path, r.Format, recordFormat)
		}
		if err != nil || r.Format == 0 || r.Value.id()+".json" != e.Name() {
			return fmt.Errorf("%s cannot be read; restore or delete it", path)
		}
		t.items[r.Value.id()] = r.Value
	}
	return err
}

func (t *table[T]) path(id string) string { return filepath.Join(t.dir, id+".json") }

func (t *table[T]) get(id string) (T, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	item, found := t.items[id]
	if !found {
		return item, refuse(http.StatusNotFound, "not_found", "nothing has the ID %.80q", id)
	}
	return item, nil
}

// put stores an object after changing it. A new object starts as the zero value.
func (t *table[T]) put(id string, change func(*T)) (T, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	item := t.items[id]
	change(&item)
	text, err := json.Marshal(record[T]{recordFormat, item})
	if err == nil {
		err = fsutil.WriteFileAtomic(t.path(id), text, 0o600)
	}
	if err == nil {
		t.items[id] = item
	}
	return item, err
}

func (t *table[T]) remove(id string) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if err := os.Remove(t.path(id)); err != nil {
		return err
	}
	delete(t.items, id)
	return fsutil.SyncDir(t.dir)
}

// matching returns some objects, oldest first.
func (t *table[T]) matching(keep func(T) bool) []T {
	t.mu.Lock()
	defer t.mu.Unlock()
	items := []T{}
	for _, id := range slices.Sorted(maps.Keys(t.items)) {
		if keep(t.items[id]) {
			items = append(items, t.items[id])
		}
	}
	return items
}
