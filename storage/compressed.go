package storage

import "io"

// Compressed is a Blob whose store may keep chunks of ChunkSize compressed.
type Compressed interface {
	// CompressedChunk returns chunk i as a zstd frame that has passed its checksum, readable until the blob is closed.
	// It returns nil if the chunk is stored uncompressed or cannot be read; ReadAt then gives the bytes or the error.
	CompressedChunk(i int64) *io.SectionReader
}
