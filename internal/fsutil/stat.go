package fsutil

import "os"

// IsDir reports whether path is a directory.
func IsDir(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// Exists reports whether path exists, even if the user may not open it.
func Exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
