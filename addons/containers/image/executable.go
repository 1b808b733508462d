package image

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
	"slices"

	"github.com/sheafgrid/sheaf/task"
)

// OfExecutables returns an image that holds nothing but some static executables, given by their absolute paths.
func OfExecutables(ctx context.Context, files map[string][]byte) (*Saved, error) {
	var layer bytes.Buffer
	w := tar.NewWriter(&layer)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		err := w.WriteHeader(&tar.Header{Name: name, Mode: everybody, Size: int64(len(files[name]))})
		if _, err2 := w.Write(files[name]); err != nil || err2 != nil {
			return nil, errors.Join(err, err2)
		}
	}
	if err := w.Close(); err != nil {
		return nil, err
	}
	s := &Saved{contents: &contents{layers: []string{""}}, from: onlyLayer(layer.Bytes())}
	s.tree, _ = newTree(nowhere{}, task.MaxImage, true) // its first directories fit
	if err := s.readLayer(ctx, 0, func([]byte) {}); err != nil {
		return nil, err
	}
	return s, s.finish(&s.config)
}

// onlyLayer is an archive in memory, in which every name stands for the same bytes.
type onlyLayer []byte

func (l onlyLayer) open(context.Context, string) (io.ReadCloser, error) {
	return io.NopCloser(bytes.NewReader(l)), nil
}

func (l onlyLayer) size(string) (int64, bool) { return int64(len(l)), true }
