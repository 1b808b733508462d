package fsutil

import "path/filepath"

// Relative returns the slash-separated path from dir to path, after resolving symbolic links. If there is none, it
// returns the absolute path.
func Relative(dir, path string) string {
	whole := func(p string) string {
		p, _ = filepath.Abs(p) // it fails only without a current folder, and then Rel does
		if plain, err := filepath.EvalSymlinks(p); err == nil {
			return plain
		}
		return p
	}
	if short, err := filepath.Rel(whole(dir), whole(path)); err == nil {
		return filepath.ToSlash(short)
	}
	return whole(path)
}
