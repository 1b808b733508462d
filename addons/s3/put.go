package s3

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/minio/minio-go/v7"
	"golang.org/x/sync/errgroup"

	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

const (
	// keptPart is how much of a blob is kept in memory until it has arrived, so that it can be sent again to a server
	// that is busy. maxKept is for how many blobs at a time, since senders may be slow; others have one try.
	keptPart = int64(8) << 20
	maxKept  = 16

	// maxSingle is the size up to which one of those others is sent in one request.
	maxSingle = int64(1) << 30

	// minPart and maxParts bound the parts of a larger one.
	minPart  = int64(256) << 20
	maxParts = 9000

	// batchAtOnce is how many blobs of a batch are sent at once.
	batchAtOnce = 8
)

// Put implements storage.Blobs.
func (s *Store) Put(ctx context.Context, digest task.Digest, size int64, r io.Reader) error {
	if err := ctx.Err(); err != nil {
		return storage.About(digest, err)
	}
	if err := storage.CheckSize(digest, size, storage.MaxBlobSize); err != nil {
		return err
	}
	v := s.verify(ctx, digest, size, r)
	err := s.send(ctx, v)
	if v.err != nil && !errors.Is(v.err, io.EOF) {
		return v.err // what the server says of a body that broke off does not matter
	}
	return s.aboutBlob(digest, err)
}

// send sends a verified body to a blob's place.
func (s *Store) send(ctx context.Context, v *verified) error {
	if v.size > storage.ChunkSize && v.size <= maxParts*keptPart {
		select {
		case s.keeps <- struct{}{}:
			defer func() { <-s.keeps }()
		default:
			return s.stream(ctx, v)
		}
	}
	switch {
	case v.size <= keptPart:
		b := bytes.NewBuffer(make([]byte, 0, v.size+bytes.MinRead))
		if _, err := b.ReadFrom(v); err != nil {
			return err
		}
		return s.putBytes(ctx, s.blobName(v.digest), b.Bytes())
	case v.size <= maxParts*keptPart:
		return s.sendParts(ctx, v, make([]byte, keptPart))
	}
	return s.stream(ctx, v)
}

// stream sends a body as it comes: it cannot be sent again.
func (s *Store) stream(ctx context.Context, v *verified) error {
	if v.size <= maxSingle {
		_, err := s.core.PutObject(ctx, s.bucket, s.blobName(v.digest), v, v.size, "", "", minio.PutObjectOptions{})
		return err
	}
	return s.sendParts(ctx, v, nil)
}

// sendParts sends what is too large for one request, in parts that are kept until they have arrived; where kept is nil,
// as they come. The blob is there once all parts are, at once.
func (s *Store) sendParts(ctx context.Context, v *verified, kept []byte) (err error) {
	name := s.blobName(v.digest)
	upload, err := s.core.NewMultipartUpload(ctx, s.bucket, name, minio.PutObjectOptions{})
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			// Parts that stay behind are listed as an unfinished upload.
			_ = s.core.AbortMultipartUpload(context.WithoutCancel(ctx), s.bucket, name, upload)
		}
	}()
	part := partOf(v.size)
	if kept != nil {
		part = int64(len(kept))
	}
	var parts []minio.CompletePart
	for at := int64(0); at < v.size; at += part {
		n := min(part, v.size-at)
		body, options := io.LimitReader(v, n), minio.PutObjectPartOptions{}
		if kept != nil {
			if _, err := io.ReadFull(v, kept[:n]); err != nil {
				return err
			}
			body, options = bytes.NewReader(kept[:n]), minio.PutObjectPartOptions{Sha256Hex: task.Sum(kept[:n]).String(), DisableContentSha256: true}
		}
		p, err := s.core.PutObjectPart(ctx, s.bucket, name, upload, len(parts)+1, body, n, options)
		if err != nil {
			return err
		}
		parts = append(parts, minio.CompletePart{PartNumber: p.PartNumber, ETag: p.ETag})
	}
	_, err = s.core.CompleteMultipartUpload(ctx, s.bucket, name, upload, parts, minio.PutObjectOptions{})
	return err
}

// partOf is how large the parts of so many bytes are.
func partOf(size int64) int64 { return max(minPart, (size+maxParts-1)/maxParts) }

// putBytes sends an object whole, signed together with its digest. Signed piece by piece, as minio-go does without TLS
// if it is not told this, an object of no bytes has a body, which Versity's gateway takes for the next request.
func (s *Store) putBytes(ctx context.Context, name string, b []byte) error {
	_, err := s.core.PutObject(ctx, s.bucket, name, bytes.NewReader(b), int64(len(b)), "", task.Sum(b).String(), minio.PutObjectOptions{DisableContentSha256: true})
	return err
}

// putList stores the digests of a blob's chunks.
func (s *Store) putList(ctx context.Context, digest task.Digest, chunks []task.Digest) error {
	if len(chunks) < 2 {
		return nil
	}
	b := make([]byte, 0, (len(chunks)+1)*len(task.Digest{}))
	for _, c := range chunks {
		b = append(b, c[:]...)
	}
	sum := task.Sum(b)
	return s.aboutBlob(digest, s.putBytes(ctx, s.listName(digest), append(b, sum[:]...)))
}

// PutBatch implements storage.Blobs.
func (s *Store) PutBatch(ctx context.Context, blobs []storage.Small) error {
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("batch of %d blobs: %w", len(blobs), err)
	}
	if err := storage.CheckBatch(blobs, storage.MaxSmallSize); err != nil {
		return err
	}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(batchAtOnce)
	for _, b := range storage.Distinct(blobs) {
		g.Go(func() error { return s.aboutBlob(b.Digest, s.putBytes(ctx, s.blobName(b.Digest), b.Bytes)) })
	}
	return g.Wait()
}

// verified is the body of a blob that holds its last chunk back until all of it is known to be right: a server gets
// either the blob, or a body that is cut short, which it must not keep.
type verified struct {
	ctx    context.Context
	store  *Store
	digest task.Digest
	size   int64
	body   *storage.Body

	chunks []task.Digest
	ready  []byte // may be given away
	held   []byte // may be the last
	free   []byte
	err    error // that there is nothing more: io.EOF, or why
}

// verify returns a reader that checks the bytes of a blob, and stores the list of its chunks once they have proved right.
func (s *Store) verify(ctx context.Context, digest task.Digest, size int64, r io.Reader) *verified {
	n := min(max(size, 1), storage.ChunkSize)
	return &verified{ctx: ctx, store: s, digest: digest, size: size, body: storage.NewBody(digest, size, r), free: make([]byte, n), held: make([]byte, 0, n)}
}

// Read implements io.Reader.
func (v *verified) Read(p []byte) (int, error) {
	for len(v.ready) == 0 {
		if v.err != nil {
			return 0, v.err
		}
		v.fetch()
	}
	n := copy(p, v.ready)
	v.ready = v.ready[n:]
	return n, nil
}

// fetch reads a chunk, and lets go of the one before.
func (v *verified) fetch() {
	chunk, err := v.body.Next(v.ctx, v.free[:cap(v.free)])
	switch {
	case err == nil:
		v.chunks = append(v.chunks, task.Sum(chunk))
		v.ready, v.held, v.free = v.held, chunk, v.held
		return
	case errors.Is(err, io.EOF):
		if err = v.store.putList(v.ctx, v.digest, v.chunks); err == nil {
			v.ready, v.held, err = v.held, nil, io.EOF
		}
	}
	v.err = err
}

// MaxDirect bounds what a client may send to the server itself, in bytes: more does not go into one request, nor into
// one copy.
const MaxDirect = int64(5) << 30

// MaxDirect is MaxDirect.
func (s *Store) MaxDirect() int64 { return MaxDirect }

// urlTime is how long a signed URL is good for.
const urlTime = time.Hour

// DownloadURL is where anybody can read a blob for a while, in ranges too. Whoever does verifies what comes.
func (s *Store) DownloadURL(ctx context.Context, digest task.Digest) (string, error) {
	u, err := s.core.PresignedGetObject(ctx, s.bucket, s.blobName(digest), urlTime, nil)
	if err != nil {
		return "", s.aboutBlob(digest, err)
	}
	return u.String(), nil
}

// UploadURL is where the bytes of a blob can be sent for a while, under an id that nobody else uses. They are not the
// blob until Accept has verified them.
func (s *Store) UploadURL(ctx context.Context, id string) (string, error) {
	u, err := s.core.PresignedPutObject(ctx, s.bucket, s.incomingName(id), urlTime)
	if err != nil {
		return "", s.about("upload", err)
	}
	return u.String(), nil
}

func (s *Store) incomingName(id string) string { return s.prefix + "incoming/" + id }

// Accept makes a blob of what was sent to an UploadURL, after reading all of it once. Bytes that are not the blob's are
// storage.ErrMismatch, and removed; where nothing was sent, it is storage.ErrNotFound.
func (s *Store) Accept(ctx context.Context, id string, digest task.Digest, size int64) error {
	if err := storage.CheckSize(digest, size, MaxDirect); err != nil {
		return err
	}
	name := s.incomingName(id)
	r, info, _, err := s.core.GetObject(ctx, s.bucket, name, minio.GetObjectOptions{})
	if err != nil {
		return s.aboutBlob(digest, err)
	}
	defer r.Close()
	if info.Size != size {
		err = fmt.Errorf("blob %s: sent %d bytes, expected %d: %w", digest, info.Size, size, storage.ErrMismatch)
	} else {
		_, err = io.Copy(io.Discard, s.verify(ctx, digest, size, r))
	}
	if errors.Is(err, storage.ErrSource) { // what failed to be read is the server's
		return fmt.Errorf("%w: %w", storage.ErrUnavailable, err)
	}
	if err == nil {
		// What was verified, and not what may have been sent since.
		_, err = s.core.Client.CopyObject(ctx,
			minio.CopyDestOptions{Bucket: s.bucket, Object: s.blobName(digest)},
			minio.CopySrcOptions{Bucket: s.bucket, Object: name, MatchETag: info.ETag})
		err = s.aboutBlob(digest, err)
	}
	if err == nil || errors.Is(err, storage.ErrMismatch) {
		_ = s.core.RemoveObject(ctx, s.bucket, name, minio.RemoveObjectOptions{}) // else as an unfinished one
	}
	return err
}
