package cli

import (
	"fmt"
	"path/filepath"
	"strconv"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/task"
)

// Size is a flag for a number of bytes, written as in a job file, such as 64MiB. A plain number means MiB.
type Size uint64

// UnmarshalText reads the flag's value.
func (f *Size) UnmarshalText(b []byte) error {
	mib, err := strconv.ParseUint(string(b), 10, 64)
	if err != nil { // it has a unit
		n, err := quantity.Bytes(string(b))
		*f = Size(n)
		return err
	}
	n := mib << 20
	if n>>20 != mib {
		return fmt.Errorf("%s MiB is out of range", b)
	}
	*f = Size(n)
	return nil
}

// String returns the size as the flag accepts it.
func (f Size) String() string { return quantity.SizeFlagText(uint64(f)) }

// CheckMemory rounds the size up to whole pages, and rejects a size that no task may have.
func (f *Size) CheckMemory() error {
	if *f == 0 || uint64(*f) > task.MaxNativeMemory {
		return terminal.Usagef("--memory %s: expected 1 to %d MiB, or a size with its unit", f, task.MaxNativeMemory>>20)
	}
	*f = (*f + task.WasmPage - 1) / task.WasmPage * task.WasmPage
	return nil
}

// Files that only a coordinator's or a client's data directory contains.
const (
	CoordinatorMark = "node.json"
	ClientMark      = "host.key"
)

// CheckDataDir rejects a data directory that contains mark, and therefore belongs to the other kind of process. A
// client and a coordinator would mistake each other's files for their own.
func CheckDataDir(dir, mark, whose string) error {
	if !fsutil.Exists(filepath.Join(dir, mark)) {
		return nil // if the directory is unreadable, using it gives a better error
	}
	return fmt.Errorf("data directory %s belongs to %s; choose another one with --data DIR", dir, whose)
}
