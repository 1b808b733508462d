package referee

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/fsutil/userdir"
	"github.com/sheafgrid/sheaf/internal/integrity/hashing"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/account"
	"github.com/sheafgrid/sheaf/task"
)

// Limits of the store, in bytes. Files that were used within a day are kept even beyond cacheSize.
const (
	cacheSize = 4 << 30
	smallFile = 64 << 10 // such files are read into memory, since a reduction may read thousands at once
)

// ErrMissing is wrapped if neither this machine nor the cluster has a program or an input.
var ErrMissing = errors.New("one of its programs or inputs is not available")

// store keeps programs, inputs and outputs in the user's cache, by digest. It takes a file only if the digest matches, so
// a script that is edited while its job runs cannot get honest volunteers convicted.
type store struct {
	account *account.Account
	offered sync.Map // of task.Digest to publisher.Blob
	busy    sync.Map // of task.Digest to a channel, which is closed when a task's turn ends
}

// opener opens one possible source of a file.
type opener func(context.Context) (io.ReadCloser, error)

// storePath gives each file a directory, whose date tells when it was used. Its own date may be fixed; see sandbox.ShareFile.
func storePath(d task.Digest) string {
	return filepath.Join(userdir.Work("samples"), d.String()+".d", "file")
}

// open returns a program or an input, which it first copies from a local file or downloads if necessary.
// Tasks that need the same file take turns, so that it is downloaded once.
func (s *store) open(ctx context.Context, d task.Digest, limit int64) (*os.File, error) {
	turn := make(chan struct{})
	defer close(turn)
	for {
		other, busy := s.busy.LoadOrStore(d, turn)
		if !busy {
			defer s.busy.Delete(d)
			return s.fetch(ctx, d, limit)
		}
		select {
		case <-other.(chan struct{}):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

func (s *store) fetch(ctx context.Context, d task.Digest, limit int64) (*os.File, error) {
	err := ErrMissing
	if fsutil.Exists(storePath(d)) {
		err = nil
	} else if b, ok := s.offered.Load(d); ok {
		err = keep(ctx, d, limit, new(b.(publisher.Blob)).Open)
	}
	if err != nil && s.account != nil {
		err = keep(ctx, d, limit, func(ctx context.Context) (io.ReadCloser, error) {
			return s.account.OpenBlob(ctx, d, 0), nil
		})
	}
	if protocol.HasCode(err, protocol.CodeNotFound) {
		err = ErrMissing
	}
	if err != nil {
		return nil, fmt.Errorf("%w (%s)", err, d.Short())
	}
	s.offered.Delete(d) // a stream offers files without end
	userdir.Touch(filepath.Dir(storePath(d)))
	return os.Open(storePath(d))
}

// keep copies a file of at most limit bytes into the store.
func keep(ctx context.Context, d task.Digest, limit int64, from opener) error {
	dir := filepath.Dir(storePath(d))
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	part, err := os.CreateTemp(dir, "part")
	if err != nil {
		return err
	}
	defer os.Remove(part.Name())
	err = cmp.Or(copyChecked(ctx, part, d, limit, from), part.Sync(), part.Close())
	if err != nil {
		return err
	}
	return fsutil.Rename(part.Name(), storePath(d))
}

func copyChecked(ctx context.Context, to io.Writer, d task.Digest, limit int64, from opener) error {
	body, err := from(ctx)
	if err != nil {
		return err
	}
	defer body.Close()
	sum := hashing.New()
	if _, err := io.Copy(io.MultiWriter(to, sum), io.LimitReader(body, limit)); err != nil {
		return err
	}
	if sum.Digest() != d {
		return fmt.Errorf("%w: a file does not match its digest", publisher.ErrAnswer)
	}
	return nil
}

func fromMemory(b []byte) opener {
	return func(context.Context) (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(b)), nil }
}

// openOutput returns a task's output, from the store if it is there.
func openOutput(ctx context.Context, f task.OutputFile, from opener) (io.ReadCloser, error) {
	var err error
	switch {
	case fsutil.Exists(storePath(f.Digest)):
	case f.Size <= smallFile:
		var b bytes.Buffer
		err = copyChecked(ctx, &b, f.Digest, f.Size, from)
		return io.NopCloser(&b), err
	default:
		err = keep(ctx, f.Digest, f.Size, from)
	}
	if err != nil {
		return nil, err
	}
	return os.Open(storePath(f.Digest))
}

// prune deletes what has not been used for a while. It looks at most once an hour, since a user may have many records.
func prune() {
	stamp := filepath.Join(recordDir(), "pruned")
	if info, err := os.Stat(stamp); err == nil && time.Since(info.ModTime()) < time.Hour {
		return
	}
	_ = os.WriteFile(stamp, nil, 0o600) // at worst, the next command looks again
	userdir.Prune(userdir.Work("samples"), "*", cacheSize, 24*time.Hour)
	userdir.Prune(recordDir(), "*", 0, recordLifetime)
}
