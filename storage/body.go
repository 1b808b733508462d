package storage

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"slices"
	"sync/atomic"

	"github.com/sheafgrid/sheaf/task"
)

// Body takes a blob from its sender on behalf of a store, and checks it on the way: the store calls Next until it
// answers io.EOF, and may keep what it got only then.
type Body struct {
	digest task.Digest
	size   int64
	read   int64
	r      io.Reader
	sum    hash.Hash
}

// NewBody takes size bytes with the given digest from r.
func NewBody(digest task.Digest, size int64, r io.Reader) *Body {
	return &Body{digest: digest, size: size, r: r, sum: sha256.New()}
}

// Next fills buf with the bytes that follow, and returns the part it filled: all of buf but at the end of the blob.
// After the last byte it answers io.EOF if, and only if, r ended too and the digest is right; no other error of it
// wraps io.EOF. Its other errors are ErrMismatch, ErrSource, and ctx's. buf must not be empty.
func (b *Body) Next(ctx context.Context, buf []byte) ([]byte, error) {
	left := b.size - b.read
	if left == 0 {
		return nil, b.finish(ctx)
	}
	buf = buf[:min(int64(len(buf)), left)]
	for n := 0; n < len(buf); {
		k, err := b.some(ctx, buf[n:])
		n += k
		b.read += int64(k)
		switch {
		case n == len(buf): // an error that came with the last bytes comes again, if it matters
		case err == io.EOF:
			return nil, fmt.Errorf("blob %s: received %d bytes, expected %d: %w", b.digest, b.read, b.size, ErrMismatch)
		case err != nil:
			return nil, err
		}
	}
	b.sum.Write(buf)
	return buf, nil
}

// finish makes sure that nothing follows, and compares digests.
func (b *Body) finish(ctx context.Context) error {
	var more [1]byte
	n, err := b.some(ctx, more[:])
	switch {
	case n > 0:
		return fmt.Errorf("blob %s: received more than the expected %d bytes: %w", b.digest, b.size, ErrMismatch)
	case err != io.EOF:
		return err
	}
	if got := task.Digest(b.sum.Sum(nil)); got != b.digest {
		return fmt.Errorf("blob %s: the %d bytes received have digest %s: %w", b.digest, b.size, got, ErrMismatch)
	}
	return io.EOF
}

// ReadSmall reads a blob of at most MaxSmallSize bytes from its sender into memory, and verifies it. Its errors are
// those of Body.Next and CheckSize.
func ReadSmall(ctx context.Context, digest task.Digest, size int64, r io.Reader) (Small, error) {
	if err := CheckSize(digest, size, MaxSmallSize); err != nil {
		return Small{}, err
	}
	if own, ok := r.(*SmallReader); ok && own.Small.proven && own.Small.Digest == digest && int64(len(own.Small.Bytes)) == size {
		return Small{Digest: digest, Bytes: slices.Clone(own.Small.Bytes), proven: true}, nil
	}
	body := NewBody(digest, size, r)
	b, err := body.Next(ctx, make([]byte, max(size, 1)))
	if err == nil {
		err = body.finish(ctx)
	}
	if err != io.EOF { // never wrapped
		return Small{}, err
	}
	return Small{Digest: digest, Bytes: b, proven: true}, nil
}

// maxEmptyReads is how often a reader may answer with neither bytes nor an error before it counts as broken.
const maxEmptyReads = 100

// some reads at least one byte or reports why not: io.EOF bare, everything else wrapped.
func (b *Body) some(ctx context.Context, buf []byte) (int, error) {
	for range maxEmptyReads {
		if err := ctx.Err(); err != nil {
			return 0, About(b.digest, err)
		}
		n, err := b.r.Read(buf)
		switch {
		case n < 0 || n > len(buf):
			return 0, fmt.Errorf("blob %s: %w: the reader reported %d bytes read into a %d-byte buffer", b.digest, ErrSource, n, len(buf))
		case err == io.EOF:
			return n, io.EOF
		case errors.Is(err, io.EOF): // io.Reader's end is bare: a wrapped one is a failure, and must not pass for the end
			return n, fmt.Errorf("blob %s: %w after %d bytes: %v", b.digest, ErrSource, b.read+int64(n), err)
		case err != nil:
			return n, fmt.Errorf("blob %s: %w after %d bytes: %w", b.digest, ErrSource, b.read+int64(n), err)
		case n > 0:
			return n, nil
		}
	}
	return 0, fmt.Errorf("blob %s: %w after %d bytes: %w", b.digest, ErrSource, b.read, io.ErrNoProgress)
}

// ReadChunks implements ReadAt for a blob of size bytes that is stored in chunks of ChunkSize. read copies bytes from
// one chunk, starting at an offset within it, and returns how many it copied.
func ReadChunks(digest task.Digest, size int64, p []byte, off int64, read func(p []byte, chunk int64, within int) (int, error)) (n int, err error) {
	if off < 0 {
		return 0, fmt.Errorf("blob %s: read at offset %d: %w", digest, off, fs.ErrInvalid)
	}
	for n < len(p) && err == nil {
		at := off + int64(n)
		if at >= size {
			return n, io.EOF
		}
		var k int
		k, err = read(p[n:], at/ChunkSize, int(at%ChunkSize))
		n += k
	}
	return n, err
}

// BytesBlob is a blob that is in memory. The bytes must not change any more.
func BytesBlob(b []byte) Blob { return &bytesBlob{bytes: *bytes.NewReader(b)} }

type bytesBlob struct {
	bytes  bytes.Reader
	closed atomic.Bool
}

// ReadAt implements io.ReaderAt.
func (b *bytesBlob) ReadAt(p []byte, off int64) (int, error) {
	switch {
	case b.closed.Load():
		return 0, fs.ErrClosed
	case off < 0:
		return 0, fmt.Errorf("read at offset %d: %w", off, fs.ErrInvalid)
	}
	return b.bytes.ReadAt(p, off)
}

// Close implements io.Closer.
func (b *bytesBlob) Close() error {
	b.closed.Store(true)
	return nil
}

// Size implements Blob.
func (b *bytesBlob) Size() int64 { return b.bytes.Size() }

// SmallReader reads the bytes of a blob. Who takes a reader and looks for one of these finds the blob, and need not
// hash it again.
type SmallReader struct {
	bytes.Reader
	Small Small
}

// Reader reads the blob from its beginning.
func (s Small) Reader() *SmallReader { return &SmallReader{*bytes.NewReader(s.Bytes), s} }

// ReadAll returns a whole blob, of limit bytes at most, after comparing it with its digest. A larger one is ErrTooLarge
// before any of it is read. The caller owns the bytes.
func ReadAll(ctx context.Context, blobs Blobs, digest task.Digest, limit int64) ([]byte, error) {
	blob, err := blobs.Open(ctx, digest)
	if err != nil {
		return nil, err
	}
	b, err := readAll(ctx, blob, digest, limit)
	if e := blob.Close(); err == nil && e != nil {
		return nil, About(digest, e)
	}
	return b, err
}

func readAll(ctx context.Context, blob Blob, digest task.Digest, limit int64) ([]byte, error) {
	size := blob.Size()
	if err := CheckSize(digest, size, limit); err != nil {
		return nil, err
	}
	var b []byte
	for int64(len(b)) < size {
		if err := ctx.Err(); err != nil {
			return nil, About(digest, err)
		}
		// Room grows with what was really read: a damaged store may claim any size.
		n := int(min(ChunkSize, size-int64(len(b))))
		if cap(b)-len(b) < n {
			b = slices.Grow(b, int(min(int64(max(n, len(b))), size-int64(len(b)))))
		}
		k, err := blob.ReadAt(b[len(b):len(b)+n], int64(len(b)))
		if k < n {
			if err == nil || errors.Is(err, io.EOF) {
				err = fmt.Errorf("blob %s: ends after %d of %d bytes: %w", digest, len(b)+k, size, ErrCorrupt)
			}
			return nil, err
		}
		b = b[:len(b)+n]
	}
	if got := task.Sum(b); got != digest {
		return nil, fmt.Errorf("blob %s: the %d bytes stored have digest %s: %w", digest, size, got, ErrCorrupt)
	}
	return b, nil
}
