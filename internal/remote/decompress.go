//go:build !js

package remote

import (
	"io"

	"github.com/klauspost/compress/zstd"

	"github.com/sheafgrid/sheaf/protocol"
)

const acceptedEncoding = "zstd"

// decompressed expands a part as it is read. A frame that asks for a larger window than any part needs is an error.
func decompressed(r io.Reader) (io.ReadCloser, error) {
	z, err := zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true), zstd.WithDecoderMaxMemory(2*protocol.PartSize))
	if err != nil {
		return nil, err
	}
	return z.IOReadCloser(), nil
}
