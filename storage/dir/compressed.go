package dir

import (
	"hash/crc32"
	"io"
)

// CompressedChunk implements storage.Compressed. It neither expands the chunk nor keeps it in memory.
func (b *blob) CompressedChunk(i int64) *io.SectionReader {
	if i < 0 || i >= b.header.chunks() {
		return nil
	}
	e, err := b.entry(i)
	if err != nil || e.encoding != encodingZstd {
		return nil
	}
	sum := crc32.New(castagnoli)
	if _, err := io.Copy(sum, io.NewSectionReader(b.file, e.offset, int64(e.length))); err != nil || sum.Sum32() != e.crc {
		return nil
	}
	return io.NewSectionReader(b.file, e.offset, int64(e.length))
}
