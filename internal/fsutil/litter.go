package fsutil

import (
	"io/fs"
	"os"
	"slices"
	"strings"
)

// IsLitter reports whether name is a file that Finder or Explorer leaves in the directories it shows.
func IsLitter(name string) bool {
	return name == ".DS_Store" || strings.EqualFold(name, "thumbs.db") || strings.EqualFold(name, "desktop.ini")
}

// Contents is os.ReadDir without the files that IsLitter recognizes, so that a directory that looks empty is empty.
func Contents(dir string) ([]fs.DirEntry, error) {
	entries, err := os.ReadDir(dir)
	return slices.DeleteFunc(entries, func(e fs.DirEntry) bool { return IsLitter(e.Name()) }), err
}
