// Package imagedir describes unpacked container images to the caches that hold them. Only the containers add-on can
// unpack an image, but any client must be able to measure and evict those that it finds in its data directory.
package imagedir

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/sheafgrid/sheaf/task"
)

// ErrImage is wrapped by errors for which the image is to blame, rather than this machine.
var ErrImage = errors.New("the image")

// Image is what a cache needs to know about an image.
type Image struct {
	Name     task.Digest // of its directory; images with the same files share it
	Layers   []Layer
	Unpacked int64 // the most bytes that the directory takes
	Disk     int64 // the bytes needed while it is being unpacked

	// Unpack creates the directory atomically.
	Unpack func(ctx context.Context, dir string, open OpenLayer) error
}

// Layer is a blob: a tar archive, compressed by gzip or zstd.
type Layer struct {
	Blob task.Digest `json:"blob"`
	Size int64       `json:"size"`
}

// OpenLayer opens a layer of an image.
type OpenLayer = func(Layer) (io.ReadCloser, error)

// SizeName is the file in an image's directory that holds Image.Unpacked, in decimal.
const SizeName = "size"

// Unfinished begins the name of a folder that is being unpacked or removed. Only a killed process leaves one.
const Unfinished = "new-"

// Discard takes a folder's name from it at once, so that half an image is never taken for a whole one. The caller
// removes the folder that it returns, which takes seconds.
func Discard(dir string) (string, error) {
	to := filepath.Join(filepath.Dir(dir), Unfinished+rand.Text())
	return to, os.Rename(dir, to)
}

// Size is how many bytes a folder that Image.Unpack made takes, at most.
func Size(dir string) (int64, error) {
	text, err := os.ReadFile(filepath.Join(dir, SizeName))
	if err != nil {
		return 0, err
	}
	return strconv.ParseInt(string(text), 10, 64)
}

// FixedDate returns the date of inputs and of the image's directories in version 2. WebAssembly programs see the same.
func FixedDate() time.Time { return time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC) }
