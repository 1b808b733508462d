package journal

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"slices"
	"sync"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/wire"
)

// database stands in for bbolt, which has to map its file into memory. A tab holds few attempts, so each change writes
// all of them anew.
type database struct {
	mu  sync.Mutex
	now *transaction
}

// transaction and bucket have the methods of bbolt's that the journal uses.
type (
	transaction struct{ buckets map[string]bucket }
	bucket      map[string][]byte
)

// listBytes is the file: all buckets, each followed by its values.
type listBytes struct {
	Entries []entryBytes `msgpack:"e,omitempty"`
}

type entryBytes struct {
	Key   []byte `msgpack:"k,omitempty"`
	Value []byte `msgpack:"v,omitempty"` // empty: Key names a bucket
}

// Open opens the journal at path, or makes it; its folder must exist.
func Open(path string) (*Journal, error) {
	j := &Journal{path: path, db: &database{now: &transaction{map[string]bucket{}}}}
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return j, j.update(layOut)
	}
	if err == nil {
		err = j.db.now.decode(b)
	}
	if err != nil {
		return nil, j.named(err)
	}
	return j, j.view(checkSchema)
}

// Close does nothing: no file stays open.
func (j *Journal) Close() error { return nil }

func (j *Journal) view(fn func(*transaction) error) error {
	j.db.mu.Lock()
	defer j.db.mu.Unlock()
	return j.named(fn(j.db.now))
}

func (j *Journal) write(fn func(*transaction) error) error {
	j.db.mu.Lock()
	defer j.db.mu.Unlock()
	next := &transaction{map[string]bucket{}}
	for name, b := range j.db.now.buckets {
		next.buckets[name] = maps.Clone(b)
	}
	err := fn(next)
	if err == nil {
		err = fsutil.WriteFileAtomic(j.path, next.encode(), 0o600)
	}
	if err == nil {
		j.db.now = next
	}
	return j.named(err)
}

func (tx *transaction) encode() []byte {
	var list listBytes
	for name, b := range tx.buckets {
		list.Entries = append(list.Entries, entryBytes{Key: []byte(name)})
		for key, value := range b {
			list.Entries = append(list.Entries, entryBytes{[]byte(key), value})
		}
	}
	return wire.Seal(frameList, wire.Marshal(list))
}

func (tx *transaction) decode(file []byte) error {
	var list listBytes
	if err := decode(file, frameList, &list, "its list"); err != nil {
		return err
	}
	var b bucket
	for _, e := range list.Entries {
		switch {
		case len(e.Value) == 0:
			b, _ = tx.CreateBucket(e.Key)
		case b == nil:
			return ErrDamaged
		default:
			b[string(e.Key)] = e.Value
		}
	}
	return nil
}

func (tx *transaction) Bucket(name []byte) bucket { return tx.buckets[string(name)] }

func (tx *transaction) CreateBucket(name []byte) (bucket, error) {
	tx.buckets[string(name)] = bucket{}
	return tx.Bucket(name), nil
}

func (tx *transaction) DeleteBucket(name []byte) error {
	delete(tx.buckets, string(name))
	return nil
}

func (b bucket) Get(key []byte) []byte { return b[string(key)] }

func (b bucket) Put(key, value []byte) error {
	b[string(key)] = value
	return nil
}

func (b bucket) Delete(key []byte) error {
	delete(b, string(key))
	return nil
}

func (b bucket) ForEach(visit func(key, value []byte) error) error {
	for _, key := range slices.Sorted(maps.Keys(b)) {
		if err := visit([]byte(key), b[key]); err != nil {
			return err
		}
	}
	return nil
}
