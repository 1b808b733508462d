// Package jsonfile reads and writes the small JSON files in a client's data directory. A write replaces the whole file
// or nothing.
package jsonfile

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/sheafgrid/sheaf/internal/fsutil"
)

const maxSize = 1 << 20 // bytes

// Read decodes a file into v. A missing file is not an error. Other errors end with the remedy.
func Read(path string, v any, remedy string) (found bool, err error) {
	var b []byte
	err = fsutil.AwaitScan(func() (err error) {
		b, err = fsutil.ReadRegular(path, maxSize)
		return err
	})
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err == nil {
		err = json.Unmarshal(b, v)
	}
	if err != nil {
		return true, fmt.Errorf("%s cannot be read (%w); %s", path, err, remedy)
	}
	return true, nil
}

// Write stores v, and creates the directory if necessary. The file belongs to the directory's owner, because an
// administrator may write it for the client's user.
func Write(path string, v any) error {
	b, err := json.MarshalIndent(v, "", "  ")
	if err == nil {
		err = fsutil.MkdirAllSync(filepath.Dir(path), 0o700)
	}
	if err != nil {
		return err
	}
	return fsutil.WriteForDirOwner(path, append(b, '\n'), 0o600)
}
