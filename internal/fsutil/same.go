package fsutil

import "os"

// SameFile reports whether two paths lead to the same regular file, possibly through links.
func SameFile(a, b string) bool {
	first, err := os.Stat(a)
	if err != nil || !first.Mode().IsRegular() {
		return false
	}
	second, err := os.Stat(b)
	return err == nil && os.SameFile(first, second)
}
