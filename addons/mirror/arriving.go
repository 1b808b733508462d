package mirror

import (
	"context"
	"fmt"
	"io"
	"sync"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/storage/dir"
)

// arriving is one reader's view of a blob that is being fetched. Reads wait for their part, or until ctx ends.
type arriving struct {
	*io.SectionReader
	ctx   context.Context
	fetch *fetch
	store *dir.Store

	mu     sync.Mutex
	stored storage.Blob // opened once the fetch is done
}

func (m *Mirror) arriving(ctx context.Context, f *fetch) storage.Blob {
	a := &arriving{ctx: ctx, fetch: f, store: m.store}
	a.SectionReader = io.NewSectionReader(readerAt(a.read), 0, f.size)
	return a
}

func (a *arriving) read(p []byte, offset int64) (int, error) {
	f, part := a.fetch, offset/protocol.PartSize
	f.want(part)
	for arrived := f.arrived[part]; ; arrived = nil {
		select {
		case <-arrived:
			n, err := f.readPart(p, offset)
			if err == nil {
				return n, nil
			}
			// The fetch is probably ending and removing its parts, which causes several kinds of error on Windows.
		case <-f.done:
			return a.readStored(p, offset)
		case <-a.ctx.Done():
			return 0, context.Cause(a.ctx)
		}
	}
}

func (a *arriving) readStored(p []byte, offset int64) (n int, err error) {
	if a.fetch.err != nil {
		return 0, fmt.Errorf("blob %s: %w", a.fetch.digest.Short(), a.fetch.err)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.stored == nil {
		if a.stored, err = a.store.Open(a.ctx, a.fetch.digest); err != nil {
			return 0, err
		}
	}
	return a.stored.ReadAt(p, offset)
}

// Unverified implements parts.Unverified.
func (a *arriving) Unverified() {}

// Close implements storage.Blob.
func (a *arriving) Close() error {
	if a.stored == nil {
		return nil
	}
	return a.stored.Close()
}
