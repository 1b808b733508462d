package sandbox

import (
	"io"
	"slices"

	"github.com/sheafgrid/sheaf/internal/sandbox/inputarchive"
	"github.com/sheafgrid/sheaf/internal/sandbox/wasi"
)

// inputPaths returns the paths of the request's inputs. Each hides the archived file of the same path, so that a retry
// or a proof checker can replace a script.
func (r *Request) inputPaths() map[string]bool {
	paths := map[string]bool{}
	for _, in := range r.Inputs {
		paths[in.Path] = true
	}
	return paths
}

// unpack replaces the archive among the inputs, if there is one, with its files. They share the archive's memory, and
// its pieces still arrive only when they are read.
func (r *Request) unpack(inputs []wasi.Input) ([]wasi.Input, error) {
	i := slices.IndexFunc(inputs, func(in wasi.Input) bool { return r.isArchive(in.Path) })
	if i < 0 {
		return inputs, nil
	}
	archive, hidden := inputs[i], r.inputPaths()
	files, err := inputarchive.ReadIndex(&awaitingReader{Input: archive}, int64(len(archive.Content)))
	if err != nil {
		return nil, badRequest("%v", err)
	}
	inputs = slices.Delete(inputs, i, i+1)
	for _, f := range files {
		in := wasi.Input{Path: f.Path, Content: archive.Content[f.Offset:][:f.Size]}
		if archive.Await != nil {
			in.Await = func(from, to uint64) { archive.Await(uint64(f.Offset)+from, uint64(f.Offset)+to) }
		}
		if !hidden[f.Path] {
			inputs = append(inputs, in)
		}
	}
	return inputs, nil
}

func (r *Request) isArchive(path string) bool { return path != "" && path == r.Setup.OrZero().Archive }

// awaitingReader reads an input from its start, and waits for pieces that have not arrived.
type awaitingReader struct {
	wasi.Input
	offset int
}

func (r *awaitingReader) Read(b []byte) (int, error) {
	from, to := r.offset, min(r.offset+len(b), len(r.Content))
	if from == len(r.Content) {
		return 0, io.EOF
	}
	if r.Await != nil && to > from {
		r.Await(uint64(from), uint64(to))
	}
	r.offset = to
	return copy(b, r.Content[from:to]), nil
}
