package simdisk

import (
	"io/fs"
	"math/rand/v2"
	"sync/atomic"
	"syscall"

	"github.com/sheafgrid/sheaf/storage/folder"
)

// Folder is a Disk as a store of blobs sees it.
type Folder struct {
	*Disk
	BeforeSync func(name string) // if set, called before a file or a directory is synced
	Unreadable string            // the file that cannot be read
	QuietClose bool              // closing a file is no step

	syncs atomic.Int64
}

var _ folder.Disk = (*Folder)(nil)

// NewFolder is an empty folder.
func NewFolder() *Folder { return &Folder{Disk: New()} }

// Syncs is how many files were synced.
func (d *Folder) Syncs() int { return int(d.syncs.Load()) }

// Create makes a file.
func (d *Folder) Create(name string) (folder.File, error) { return d.file(d.Disk.Create(name)) }

// Open opens a file.
func (d *Folder) Open(name string, _ bool) (folder.File, error) { return d.file(d.Disk.Open(name)) }

func (d *Folder) file(f *File, err error) (folder.File, error) {
	if err != nil {
		return nil, err
	}
	return folderFile{f, d}, nil
}

// SyncDir puts names onto the disk.
func (d *Folder) SyncDir(name string) error {
	if d.BeforeSync != nil {
		d.BeforeSync(name)
	}
	return d.Disk.SyncDir(name)
}

// Close does nothing.
func (d *Folder) Close() error { return nil }

// AfterPowerCut is a folder as it may be found later.
func (d *Folder) AfterPowerCut(rnd *rand.Rand) *Folder {
	return &Folder{Disk: d.Disk.AfterPowerCut(rnd), QuietClose: d.QuietClose}
}

type folderFile struct {
	*File
	in *Folder
}

func (f folderFile) ReadAt(p []byte, off int64) (int, error) {
	if f.in.Unreadable == f.name {
		return 0, &fs.PathError{Op: "read", Path: f.name, Err: syscall.EIO}
	}
	return f.File.ReadAt(p, off)
}

func (f folderFile) Sync() error {
	if f.in.BeforeSync != nil {
		f.in.BeforeSync(f.name)
	}
	f.in.syncs.Add(1)
	return f.File.Sync()
}

func (f folderFile) Close() error {
	if f.in.QuietClose {
		return nil
	}
	return f.File.Close()
}
