//go:build !linux

package fsutil

import "os"

// Reread writes the file once more: see the one for Linux.
func Reread(f *os.File) error { return rewrite(f) }

// SyncAll is for images, which only Linux runs. Here it syncs the folder itself.
func SyncAll(dir string) error { return SyncDir(dir) }
