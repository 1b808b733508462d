//go:build !unix

package fsutil

import (
	"os"
	"time"
)

// Changed is the zero time: this system does not say when a file was changed in a way that copies cannot preserve.
func Changed(*os.File) (time.Time, error) { return time.Time{}, nil }

func inode(os.FileInfo) uint64 { return 0 }
