package faults

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// Copy is a place where a coordinator stores a blob.
type Copy struct {
	path   string
	offset int64
}

// FindCopies returns the copies of a blob in a data directory, or an error if there is none.
func FindCopies(dir string, blob []byte) (copies []Copy, err error) {
	visit := func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		data, err := os.ReadFile(path)
		for at := bytes.LastIndex(data, blob); at >= 0; at = bytes.LastIndex(data[:at], blob) {
			copies = append(copies, Copy{path, int64(at)})
		}
		return err
	}
	for _, store := range []string{"blobs", "outputs", "segments"} {
		err = errors.Join(err, filepath.WalkDir(filepath.Join(dir, store), visit))
	}
	if err == nil && len(copies) == 0 {
		err = errors.New(dir + " has no copy")
	}
	return copies, err
}

// Damage changes a byte in every copy of a blob in a data directory. It returns an error if there is no copy yet.
func Damage(dir string, blob []byte) error {
	copies, err := FindCopies(dir, blob)
	if err != nil {
		return err
	}
	for _, c := range copies {
		f, err := os.OpenFile(c.path, os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		_, err = f.WriteAt([]byte{^blob[0]}, c.offset)
		if err := errors.Join(err, f.Close()); err != nil {
			return err
		}
	}
	return nil
}
