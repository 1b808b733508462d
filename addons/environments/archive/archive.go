// Package archive streams the files of wheels and conda packages. Every read, including one that skips a file, fails
// once the context is done.
package archive

import (
	"archive/tar"
	"compress/bzip2"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"strings"

	"github.com/klauspost/compress/zip"
	"github.com/klauspost/compress/zstd"

	"github.com/sheafgrid/sheaf/internal/pace"
)

// Visitor is called for each entry. The entry's name is clean, but may still lead out of the archive.
type Visitor func(h *tar.Header, content io.Reader) error

// Section selects the inner archives of a .conda file.
type Section string

// A .tar.bz2 file has no sections, so all its entries are visited.
const (
	All      Section = ""
	Metadata Section = "info-"
	Payload  Section = "pkg-"
)

// WalkConda visits the entries of a .conda or .tar.bz2 file, until visit returns fs.SkipAll. bzip2 is very slow, so
// visitors should stop as soon as they can.
func WalkConda(ctx context.Context, file string, section Section, visit Visitor) (err error) {
	defer func() {
		if errors.Is(err, fs.SkipAll) {
			err = nil
		}
	}()
	if strings.HasSuffix(file, ".tar.bz2") {
		f, err := os.Open(file)
		if err != nil {
			return err
		}
		defer f.Close()
		return walkTar(ctx, bzip2.NewReader(f), visit)
	}
	return WalkZip(ctx, file, func(h *tar.Header, content io.Reader) error {
		if !strings.HasPrefix(h.Name, string(section)) || !strings.HasSuffix(h.Name, ".tar.zst") {
			return nil
		}
		return WalkZstd(ctx, content, visit)
	})
}

// WalkZip visits the files of a zip archive, but not its directories.
func WalkZip(ctx context.Context, file string, visit Visitor) error {
	z, err := zip.OpenReader(file)
	if err != nil {
		return err
	}
	defer z.Close()
	for _, f := range z.File {
		if strings.HasSuffix(f.Name, "/") {
			continue
		}
		content, err := f.Open()
		if err != nil {
			return err
		}
		h := &tar.Header{Name: path.Clean(f.Name), Size: int64(f.UncompressedSize64), Mode: int64(f.Mode().Perm())}
		err = errors.Join(visit(h, pace.Interruptible(ctx, content)), content.Close())
		if err != nil {
			return err
		}
	}
	return nil
}

// WalkZstd visits the entries of a compressed tar stream.
func WalkZstd(ctx context.Context, r io.Reader, visit Visitor) error {
	z, err := zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(128<<20), zstd.WithDecoderLowmem(false))
	if err != nil {
		return err
	}
	defer z.Close()
	return walkTar(ctx, z, visit)
}

func walkTar(ctx context.Context, r io.Reader, visit Visitor) error {
	entries := tar.NewReader(pace.Interruptible(ctx, r))
	for {
		h, err := entries.Next()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		h.Name = path.Clean(h.Name)
		if err := visit(h, entries); err != nil {
			return err
		}
	}
}
