package account

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"

	"github.com/sheafgrid/sheaf/internal/integrity/publiclog"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Get reads the JSON document at path. The request is signed if the account has a key.
func Get[T any](ctx context.Context, a *Account, path string) (v T, err error) {
	err = a.Remote.GetJSON(ctx, path, &v, a.Key)
	return v, err
}

// View asks the cluster to describe itself, including the features that it supports now.
func (a *Account) View(ctx context.Context) (v protocol.ClusterView, err error) {
	err = a.Remote.GetSmallJSON(ctx, protocol.PathCluster, &v)
	return v, err
}

// Read returns the public document at path, or an error if it is larger than limit bytes.
func (a *Account) Read(ctx context.Context, path string, limit int64) ([]byte, error) {
	b, err := a.Remote.Read(ctx, path, limit)
	if err == nil && int64(len(b)) > limit {
		err = fmt.Errorf("%s is larger than %d bytes", path, limit)
	}
	return b, err
}

// Log returns the files of the cluster's public log.
func (a *Account) Log() publiclog.Source { return logFiles{a} }

type logFiles struct{ account *Account }

func (l logFiles) Read(ctx context.Context, path string, limit int64) ([]byte, error) {
	return l.account.Read(ctx, protocol.PathLog+path, limit)
}

// OpenBlob reads a blob from an offset, in parts that all coordinators share. Errors come from the reader.
func (a *Account) OpenBlob(ctx context.Context, blob task.Digest, offset int64) io.ReadCloser {
	r, w := io.Pipe()
	transfer := a.downloader.FromCoordinators(blob)
	go func() { w.CloseWithError(transfer.Fetch(ctx, offset, remote.ToTheEnd, w)) }() // ends once r is closed
	return r
}

// Stream reads a blob or an output. If the download breaks off, it resumes at any coordinator that answers.
type Stream struct {
	Size int64 // of the whole blob

	openAt  func(at int64) (left int64, body io.ReadCloser, err error)
	at      int64
	retries int // since the last byte arrived
	body    io.ReadCloser
}

// maxRetries is how often a Stream reconnects without progress before it gives up.
const maxRetries = 5

// Open starts to read the immutable data at path from an offset. The request is signed with key, unless key is nil.
func (a *Account) Open(ctx context.Context, path string, offset int64, key ed25519.PrivateKey) (*Stream, error) {
	b := &Stream{at: offset, openAt: func(at int64) (int64, io.ReadCloser, error) { return a.Remote.Open(ctx, path, at, key) }}
	return b, b.open()
}

func (b *Stream) open() error {
	left, body, err := b.openAt(b.at)
	if err != nil {
		return err
	}
	b.Size, b.body = b.at+left, body
	return nil
}

func (b *Stream) Read(p []byte) (int, error) {
	n, err := b.body.Read(p)
	b.at += int64(n)
	if n > 0 {
		b.retries = 0
	}
	switch {
	case err == nil:
		return n, nil
	case b.at >= b.Size:
		return n, io.EOF
	case b.retries == maxRetries && errors.Is(err, io.EOF):
		return n, io.ErrUnexpectedEOF
	case b.retries == maxRetries:
		return n, err
	}
	b.retries++
	_ = b.body.Close() // the download has already failed
	return n, b.open()
}

func (b *Stream) Close() error {
	if b.body == nil {
		return nil
	}
	return b.body.Close()
}

// Errata returns all of a job's corrections.
func (a *Account) Errata(ctx context.Context, id task.JobID) (all []protocol.ErratumView, _ error) {
	for from := uint64(0); ; {
		page, err := Get[protocol.ErratumPage](ctx, a, protocol.ErrataPath(id, from, protocol.MaxPage))
		all = append(all, page.Errata...)
		if err != nil || page.Done || page.Next <= from {
			return all, err
		}
		from = page.Next
	}
}

// ResultPage returns a page of a level's results. For the job's publisher, it includes results that are not final.
func (a *Account) ResultPage(ctx context.Context, id task.JobID, level uint8, query protocol.ResultsQuery) (protocol.ResultPage, error) {
	query.Accepted = true
	return Get[protocol.ResultPage](ctx, a, query.Path(id, level))
}

// OpenOutput opens one of the files of a result from such a page. It does not check the contents.
func (a *Account) OpenOutput(ctx context.Context, id task.JobID, level uint8, r protocol.ResultView, file int) (io.ReadCloser, error) {
	inline := map[string][]byte{task.OutputStdout: r.Stdout, task.OutputStderr: r.Stderr}[r.Files[file].Name]
	if inline != nil {
		return io.NopCloser(bytes.NewReader(inline)), nil
	}
	return a.Open(ctx, protocol.AcceptedOutputPath(id, level, r.Index, file), 0, a.Key)
}
