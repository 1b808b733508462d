package volumes

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/storage/folder"
)

// Open reads the volumes in a store's directory, which may have none. It works on a full disk. A failed write ends
// writing for the whole store, through use.
func Open(ctx context.Context, disk folder.Disk, use *folder.Use) (*Set, error) {
	s := &Set{disk: disk, use: use, index: newIndex(), turn: make(chan struct{}, 1), unwritten: map[uint32][]location{}}
	names, err := disk.List(dirName)
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	}
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		number, ok := parseVolumeName(name)
		if !ok {
			continue
		}
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if err := s.load(number); err != nil {
			return nil, fmt.Errorf("%s: %w", volumeName(number), err)
		}
		s.newest = number
	}
	s.index.sort()
	return s, nil
}

// load adds a volume's records to the index, completes its table, and cuts off what an interrupted Put left.
func (s *Set) load(number uint32) (err error) {
	f, err := s.disk.Open(volumeName(number), true)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	t, err := readTable(f, number)
	if err != nil {
		return err
	}
	damaged := len(t.with(stateDamaged))
	if damaged > 0 {
		s.damage = append(s.damage, fmt.Errorf("%s: %w: %d slots of its table fail their checksums", volumeName(number), storage.ErrCorrupt, damaged))
		if err := t.restoreDamaged(); err != nil {
			return err
		}
	}
	if err := t.recoverUnwritten(); err != nil {
		return err
	}
	if t.ioError {
		s.damage = append(s.damage, fmt.Errorf("%s: %w: the disk cannot read a part of it, so records may be missing", volumeName(number), storage.ErrCorrupt))
	}
	live, deleted := t.with(stateLive), t.with(stateDeleted)
	for _, l := range live {
		s.index.load(l)
	}
	if (len(deleted) > 0 || len(live) == 0) && !t.ioError {
		s.index.discard(number, deleted...)
	}
	if s.use.MayWrite() != nil { // the store is open for reading
		return nil
	}
	err = t.save()
	if fsutil.IsNoSpace(err) {
		return nil // the next Open tries again
	}
	return err
}
