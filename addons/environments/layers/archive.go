package layers

import (
	"archive/tar"
	"context"
	"fmt"
	"io"

	"golang.org/x/sync/semaphore"

	"github.com/sheafgrid/sheaf/internal/integrity/hashing"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
)

// Limits, in bytes, on files that are read into memory. All other files are streamed.
const (
	maxText   = 64 << 20 // metadata and source code
	maxEdited = 1 << 30  // files that are relocated or stripped
)

// installer converts a downloaded conda package or wheel.
type installer interface {
	size() int64 // an estimate of the installed bytes
	install(context.Context, *partWriter) error
}

// openArchive checks an archive's digest, and reads its metadata.
func openArchive(ctx context.Context, file string, r recipe) (installer, error) {
	_, digest, err := hashing.File(file)
	switch {
	case err != nil:
		return nil, err
	case digest.String() != r.SHA256:
		return nil, fmt.Errorf("%s does not have the SHA-256 digest in the lock; replace or delete that file, and try again", file)
	case r.isWheel():
		return openWheel(ctx, file, r)
	}
	return openConda(ctx, file, r)
}

// editing limits the total size of the files that all workers hold in memory.
var editing = semaphore.NewWeighted(maxEdited)

// withContent reads an entry into memory, and passes it to use.
func withContent(ctx context.Context, h *tar.Header, content io.Reader, limit int64, use func([]byte) error) error {
	if h.Size < 0 || h.Size > limit {
		return fmt.Errorf("its file %.200q is larger than %s", h.Name, quantity.BytesText(limit))
	}
	if err := editing.Acquire(ctx, h.Size); err != nil {
		return err
	}
	defer editing.Release(h.Size)
	data := make([]byte, h.Size)
	if _, err := io.ReadFull(content, data); err != nil {
		return err
	}
	return use(data)
}

func isExecutable(h *tar.Header) bool { return h.Mode&0o111 != 0 }
