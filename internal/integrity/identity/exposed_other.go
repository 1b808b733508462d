//go:build !unix

package identity

import "io/fs"

// exposed reports false: Windows has access control lists, which Go does not show, and a browser has no other users.
func exposed(fs.FileInfo) bool { return false }
