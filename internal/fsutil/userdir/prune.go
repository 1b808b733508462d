package userdir

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/internal/fsutil"
)

// Touch records that a file or directory has been used.
func Touch(path string) { _ = os.Chtimes(path, time.Time{}, time.Now()) }

// Prune deletes the least recently used entries that match a pattern, until the rest take at most limit bytes. It
// spares those used within keepFor, which another process may still need.
func Prune(dir, pattern string, limit int64, keepFor time.Duration) {
	names, _ := fs.Glob(os.DirFS(dir), pattern)
	var entries []fs.FileInfo
	for _, name := range names {
		info, err := os.Lstat(filepath.Join(dir, name))
		if err == nil {
			entries = append(entries, info)
		}
	}
	isOld := func(entry fs.FileInfo) bool { return time.Since(entry.ModTime()) > keepFor }
	if !slices.ContainsFunc(entries, isOld) {
		return
	}
	slices.SortFunc(entries, func(a, b fs.FileInfo) int { return b.ModTime().Compare(a.ModTime()) })
	for _, entry := range entries {
		path := filepath.Join(dir, entry.Name())
		if limit >= 0 {
			size, _ := fsutil.Size(path)
			limit -= max(size, 1)
		}
		if limit < 0 && isOld(entry) {
			remove(path)
		}
	}
}

// remove renames an entry first, so that a half-deleted directory is never mistaken for a complete one.
func remove(path string) {
	const suffix = ".deleted"
	doomed := strings.TrimSuffix(path, suffix) + suffix
	_ = os.Rename(path, doomed)
	_ = os.RemoveAll(doomed)
}
