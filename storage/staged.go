package storage

import "io"

// StagedOffset is where a blob begins in its staged file. The bytes before it are left for a store's header.
const StagedOffset = 56

// Staged is a source for Put that is already in a file. A store may keep that file under a second name instead of copying
// it, and then writes before and after the blob's bytes. If it cannot link the file, it reads nothing and returns an error
// that wraps ErrSource and errors.ErrUnsupported. Package reserve then has it make a copy.
type Staged struct {
	io.Reader
	Path string
}
