// Package hashing computes the digest and the size of a stream of bytes.
package hashing

import (
	"crypto/sha256"
	"hash"
	"io"
	"os"

	"github.com/sheafgrid/sheaf/task"
)

// Hasher is a writer that hashes and counts the bytes written to it.
type Hasher struct {
	Size int64 // the number of bytes written so far
	sum  hash.Hash
}

// New returns an empty Hasher.
func New() *Hasher { return &Hasher{sum: sha256.New()} }

// Write adds b to the digest and the size. It never fails.
func (h *Hasher) Write(b []byte) (int, error) {
	h.Size += int64(len(b))
	return h.sum.Write(b)
}

// Digest returns the digest of the bytes written so far.
func (h *Hasher) Digest() task.Digest { return task.Digest(h.sum.Sum(nil)) }

// Read reads r to its end, and returns the size and the digest of its contents.
func Read(r io.Reader) (int64, task.Digest, error) {
	h := New()
	_, err := io.Copy(h, r)
	return h.Size, h.Digest(), err
}

// File returns the size and the digest of a file.
func File(path string) (int64, task.Digest, error) {
	f, err := os.Open(path)
	if err != nil {
		return 0, task.Digest{}, err
	}
	defer f.Close()
	return Read(f)
}
