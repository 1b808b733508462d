package dir

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"

	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

// adopt is receive for a staged file. It links the file and adds a header and a table, so the chunks stay uncompressed.
// Repeating it writes the same bytes again, which does no harm even if the file is already a blob.
func (s *Store) adopt(ctx context.Context, name string, h header, staged storage.Staged) (int64, error) {
	if err := os.Link(staged.Path, filepath.Join(s.config.Path, name)); err != nil {
		return 0, fmt.Errorf("%w: %w: %v", storage.ErrSource, errors.ErrUnsupported, err)
	}
	table, err := rawTable(ctx, h, staged)
	if err != nil {
		return 0, err
	}
	f, err := s.disk.Open(name, true)
	if err != nil {
		return 0, diskError(h.digest, err)
	}
	_, headerErr := f.WriteAt(h.append(nil), 0)
	_, tableErr := f.WriteAt(table, headerSize+h.size)
	return maxFileSize(h.size), diskError(h.digest, cmp.Or(headerErr, tableErr, s.use.Wrote(f.Sync()), f.Close()))
}

// rawTable verifies a blob, and returns the table for its uncompressed chunks.
func rawTable(ctx context.Context, h header, r io.Reader) (table []byte, err error) {
	body, buf := storage.NewBody(h.digest, h.size, r), make([]byte, storage.ChunkSize)
	for i := int64(0); ; i++ {
		chunk, err := body.Next(ctx, buf)
		if errors.Is(err, io.EOF) {
			return table, nil
		}
		if err != nil {
			return nil, err
		}
		e := entry{offset: headerSize + i*storage.ChunkSize, length: len(chunk), crc: crc32.Checksum(chunk, castagnoli), sum: task.Sum(chunk)}
		table = e.append(table, h.digest, i)
	}
}
