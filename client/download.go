package client

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// span is a range of a blob, and the digest that its bytes must have.
type span struct {
	digest, blob   task.Digest
	offset, length int64  // the length of a program is remote.ToTheEnd
	meter          uint16 // of a program
}

func wholeBlob(d task.Digest, size int64) span { return span{digest: d, blob: d, length: size} }

// SharedCache holds downloads for several machines. Its content is not trusted. See package sharedcache.
type SharedCache interface {
	// Await returns a file, or nil if this machine should download it. Other machines then wait for Put until ctx ends.
	Await(ctx context.Context, d task.Digest, size int64) io.ReadCloser
	Put(ctx context.Context, d task.Digest, size int64, content io.Reader)
	// IsPrivate reports whether only this machine's owner can read the cache, so that it may hold private jobs' files.
	IsPrivate(ctx context.Context) bool
}

// attemptKey is where a context has the attempt that downloads are for. Its private files must not pass through mirrors, or
// a cache that others can read.
type attemptKey struct{}

func forAttempt(ctx context.Context, a *protocol.Attempt) (context.Context, context.CancelFunc) {
	return context.WithCancel(context.WithValue(ctx, attemptKey{}, *a))
}

// worthSharing excludes small inputs, which cost a network file system more than they save.
func (s span) worthSharing() bool { return s.length == remote.ToTheEnd || s.length >= 64<<10 }

// take returns a span from the cache, downloading it if necessary. If the bytes from the nearest sources do not match
// the digest, the coordinators' copy replaces them and shows which mirror was wrong.
func (a *Agent) take(ctx context.Context, s span) (*cached, error) {
	limit := s.length
	if limit == remote.ToTheEnd {
		limit = int64(wasm.SizeLimit(s.meter))
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	attempt, _ := ctx.Value(attemptKey{}).(protocol.Attempt)
	private := attempt.IsPrivate(s.blob)
	shares, triedShared := a.cfg.Shared != nil && s.worthSharing() && (!private || a.cfg.Shared.IsPrivate(ctx)), false
	var transfers []*remote.Transfer
	f, err := a.cache.take(ctx, s.digest, limit, func(have int64, w io.Writer) error {
		first := len(transfers) == 0 && !triedShared
		if first && shares {
			content := a.cfg.Shared.Await(ctx, s.digest, s.length)
			if content != nil {
				triedShared = true
				return copyShared(w, content, have)
			}
		}
		t := a.downloader.FromCoordinators(s.blob)
		if private {
			t = a.downloader.Privately(s.blob)
		} else if first {
			rules := a.Rules()
			t = a.downloader.FromNearest(ctx, s.blob, remote.Site{Cache: rules.Cache, Region: rules.Region})
			t.UseHub(a.cfg.Hub, attempt.HubFiles)
		}
		transfers = append(transfers, t)
		left := s.length
		if left != remote.ToTheEnd {
			left -= have
		}
		err := t.Fetch(ctx, s.offset+have, left, w)
		if protocol.HasCode(err, protocol.CodeInvalid) { // a mirror may have overstated the blob's size
			err = fmt.Errorf("%w: it %w", err, errMismatch)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	if len(transfers) > 1 {
		transfers[0].Blame(f, s.offset, f.size)
	}
	switch {
	case len(transfers) > 0:
		a.downloadedBytes.Add(f.size)
		if shares {
			a.cfg.Shared.Put(ctx, s.digest, f.size, f.content())
		}
	case triedShared:
		a.sharedBytes.Add(f.size)
	}
	if s.length != remote.ToTheEnd && f.size != s.length {
		_ = f.Close() // it was only read
		return nil, fmt.Errorf("the file has %d bytes instead of %d, so it %w", f.size, s.length, errMismatch)
	}
	return f, nil
}

// copyShared copies a file from the shared cache, apart from its first have bytes. An unreadable file counts as damaged.
func copyShared(w io.Writer, content io.ReadCloser, have int64) error {
	defer content.Close()
	_, err := io.CopyN(io.Discard, content, have)
	if err == nil {
		_, err = io.Copy(w, content)
	}
	if err != nil && !errors.Is(err, errDisk) {
		return fmt.Errorf("the shared cache's copy %w: %w", errMismatch, err)
	}
	return err
}
