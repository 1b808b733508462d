//go:build !js

package remote

import (
	"errors"
	"io"

	"github.com/klauspost/compress/zstd"
)

// When an upload is compressed: not where it is tiny, and only where its beginning becomes a tenth smaller.
const (
	sampleSize  = 64 << 10
	minCompress = 1 << 10
)

// encoder is bounded in memory, here and at the coordinator that decodes.
func encoder(w io.Writer) (*zstd.Encoder, error) {
	return zstd.NewWriter(w, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(1<<20), zstd.WithLowerEncoderMem(true))
}

// compressed compresses what it reads. When end returns, its goroutine is gone.
func compressed(plain io.Reader) (r io.Reader, end func()) {
	pr, pw := io.Pipe()
	done := make(chan struct{})
	go func() {
		defer close(done)
		z, err := encoder(pw)
		if err == nil {
			_, err = io.Copy(z, plain)
			err = errors.Join(err, z.Close())
		}
		pw.CloseWithError(err) // nil ends the body
	}()
	return pr, func() {
		_ = pr.Close()
		<-done
	}
}

func shrinks(size int64, open Opener) (bool, error) {
	if size < minCompress {
		return false, nil
	}
	content, err := open()
	if err != nil {
		return false, err
	}
	defer content.Close()
	sample := make([]byte, min(size, sampleSize))
	if _, err := io.ReadFull(content, sample); err != nil {
		return false, err
	}
	z, err := encoder(nil)
	if err != nil {
		return false, err
	}
	defer z.Close()
	return len(z.EncodeAll(sample, nil)) < len(sample)*9/10, nil
}
