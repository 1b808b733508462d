package fsutil

import (
	"os"
	"path/filepath"
)

// SameFile reports whether two paths lead to the same regular file, possibly through links.
func SameFile(a, b string) bool {
	first, err := os.Stat(a)
	if err != nil || !first.Mode().IsRegular() {
		return false
	}
	second, err := os.Stat(b)
	return err == nil && os.SameFile(first, second)
}

// Within reports whether path leads to dir or to an existing file below it, and returns the path relative to dir.
func Within(dir, path string) (relative string, ok bool) {
	dir, path = resolvedPath(dir), resolvedPath(path)
	relative, err := filepath.Rel(dir, path)
	return relative, path != "" && err == nil && filepath.IsLocal(relative)
}

// resolvedPath returns an absolute path without links, or "" if there is no such file.
func resolvedPath(path string) string {
	absolute, err := filepath.Abs(path)
	if err == nil {
		absolute, err = filepath.EvalSymlinks(absolute)
	}
	if err != nil {
		return ""
	}
	return absolute
}
