//go:build !unix

package fsutil

import "io/fs"

// allocated returns the length of a file, since Sheaf punches no holes on this system.
func allocated(info fs.FileInfo) int64 { return info.Size() }
