//go:build !js

package sandbox

import (
	"fmt"

	"github.com/klauspost/compress/zstd"

	"github.com/sheafgrid/sheaf/internal/sandbox/dump"
)

// packer and unpacker compress the blocks of states.
type (
	packer   = zstd.Encoder
	unpacker = zstd.Decoder
)

func newPacker() (*packer, error) {
	z, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithEncoderCRC(false), zstd.WithLowerEncoderMem(true),
		zstd.WithWindowSize(dump.BlockSize), zstd.WithEncoderLevel(zstd.SpeedFastest))
	if err != nil {
		return nil, fmt.Errorf("%w: starting zstd: %w", ErrEngine, err)
	}
	return z, nil
}

func newUnpacker() (*unpacker, error) {
	d, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(dump.BlockSize), zstd.WithDecoderLowmem(true))
	if err != nil {
		return nil, fmt.Errorf("%w: starting zstd: %w", ErrEngine, err)
	}
	return d, nil
}
