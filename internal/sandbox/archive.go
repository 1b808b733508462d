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
	archive, hidden := inputs[i].Reader(), r.inputPaths()
	files, err := inputarchive.ReadIndex(archive, archive.Size())
	if err != nil {
		return nil, badRequest("%v", err)
	}
	inputs = slices.Delete(inputs, i, i+1)
	for _, f := range files {
		if !hidden[f.Path] {
			inputs = append(inputs, wasi.Input{Path: f.Path, Lazy: io.NewSectionReader(archive, f.Offset, f.Size)})
		}
	}
	return inputs, nil
}

func (r *Request) isArchive(path string) bool { return path != "" && path == r.Setup.OrZero().Archive }
