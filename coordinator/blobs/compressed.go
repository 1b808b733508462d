package blobs

import (
	"io"

	"github.com/sheafgrid/sheaf/storage"
)

// CompressedChunk implements storage.Compressed.
func (m *mending) CompressedChunk(i int64) *io.SectionReader {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if c, ok := m.blob.(storage.Compressed); ok {
		return c.CompressedChunk(i)
	}
	return nil
}
