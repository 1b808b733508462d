package partial

import (
	"fmt"
	"io/fs"
	"time"

	"github.com/sheafgrid/sheaf/storage"
)

func (s *Store) list() (files []fs.FileInfo, err error) {
	entries, err := fs.ReadDir(s.root.FS(), ".")
	if err != nil {
		return nil, fmt.Errorf("unfinished uploads: %w", err)
	}
	for _, e := range entries {
		if info, err := e.Info(); err == nil { // else it is gone
			files = append(files, info)
		}
	}
	return files, nil
}

// Usage returns the number and size of the unfinished uploads.
func (s *Store) Usage() (storage.Usage, error) {
	files, err := s.list()
	u := storage.Usage{Blobs: int64(len(files))}
	for _, f := range files {
		u.Bytes += f.Size()
	}
	return u, err
}

// Expire deletes the uploads that nobody has continued since before.
func (s *Store) Expire(before time.Time) error {
	_, err := s.delete(func(f fs.FileInfo) bool { return f.ModTime().Before(before) })
	return err
}

// Reclaim deletes the uploads that nobody is sending or storing, and returns their number and size. It spares the blobs
// in awaited, which has the first eight bytes of their digests.
func (s *Store) Reclaim(awaited map[uint64]bool) (storage.Usage, error) {
	return s.delete(func(f fs.FileInfo) bool {
		var key uint64
		_, err := fmt.Sscanf(f.Name(), "%x-", &key)
		return err != nil || !awaited[key]
	})
}

func (s *Store) delete(unwanted func(fs.FileInfo) bool) (gone storage.Usage, err error) {
	files, err := s.list()
	for _, f := range files {
		if !unwanted(f) {
			continue
		}
		removed, err := s.removeIdle(f.Name())
		if err != nil {
			return gone, fmt.Errorf("unfinished uploads: %w", err)
		}
		if removed {
			gone.Blobs++
			gone.Bytes += f.Size()
		}
	}
	return gone, err
}
