package publisher

import (
	"context"
	"io"
	"os"
	"path/filepath"

	"github.com/sheafgrid/sheaf/internal/integrity/hashing"
	"github.com/sheafgrid/sheaf/task"
)

// place is where a file lies in a fetched directory.
type place struct {
	name   string
	offset int64
}

// blob returns the file at this place in dir.
func (at place) blob(dir string, f task.OutputFile) Blob {
	path := filepath.Join(dir, filepath.FromSlash(at.name))
	return Blob{Digest: f.Digest, Size: f.Size, What: f.Name, File: path, open: func(context.Context) (io.ReadCloser, error) {
		file, _, err := openLocal(path)
		if err != nil {
			return nil, err
		}
		return fileSection{io.NewSectionReader(file, at.offset, f.Size), file}, nil
	}}
}

// outputs says where the files of one level lie in a folder.
type outputs struct {
	level  uint8
	concat bool // standard outputs are segments of one file
	folder func(index uint64) string
	offset int64 // of the next standard output in the file of all
}

// levelOutputs returns the layout of a level's outputs, if a directory holds them.
func levelOutputs(collect task.Collect, level uint8) outputs {
	if level > 0 {
		return outputs{level: level, folder: func(uint64) string { return reducedName }}
	}
	return outputs{concat: collect == task.CollectConcat, folder: taskFolder}
}

// outputs returns the layouts of the levels that the directory holds.
func (m *Manifest) outputs() (all []outputs) {
	for _, l := range m.Levels {
		if m.holds(l.Level) {
			all = append(all, levelOutputs(m.Spec.Collect, l.Level))
		}
	}
	return all
}

// holds reports whether the directory has the outputs of a level.
func (m *Manifest) holds(level uint8) bool {
	if level == 0 {
		return !m.onlyReduced()
	}
	return int(level) == len(m.Levels)-1
}

// inStdout reports whether an output is a segment of the one file.
func (o *outputs) inStdout(f *task.OutputFile) bool { return o.concat && f.Name == task.OutputStdout }

// next returns where an output lies. It must be called once for each standard output, in task order.
func (o *outputs) next(index uint64, f *task.OutputFile) place {
	if !o.inStdout(f) {
		return place{name: o.folder(index) + "/" + f.Name}
	}
	o.offset += f.Size
	return place{stdoutName, o.offset - f.Size}
}

// stored is a result with the place of each of its outputs.
type stored struct {
	*ResultLine
	places []place
}

// locate calls next for all outputs of a result.
func (o *outputs) locate(l *ResultLine) stored {
	r := stored{ResultLine: l}
	for _, f := range l.Files {
		r.places = append(r.places, o.next(l.Index, &f))
	}
	return r
}

// storedIn locates a result whose outputs have a directory of their own.
func storedIn(dir string, l *ResultLine) stored {
	o := outputs{folder: func(uint64) string { return dir }}
	return o.locate(l)
}

// eachStored calls fn for a level's final results in task order. right is the same as original, unless it has an erratum.
func eachStored(root *os.Root, m *Manifest, spec *task.JobSpec, level uint8, fn func(original, right stored) error) error {
	v := verifier{root: root, report: &Report{}}
	corrections, o := v.errata(m, spec), levelOutputs(spec.Collect, level)
	if err := v.report.err(); err != nil {
		return err
	}
	return readResults(root, resultsName(level), spec.Count(level), func(l *ResultLine) error {
		switch right := corrections.apply(level, l); {
		case right == l:
			r := o.locate(l)
			return fn(r, r)
		case m.predatesFormat3():
			return fn(o.locate(l), storedIn(errataFolder(level, l.Index), right))
		default:
			return fn(storedIn(originalsFolder(level, l.Index), l), o.locate(right))
		}
	})
}

// CheckedOutput returns a reader that fails with mismatch if an output has another size or digest than listed. It never
// returns bytes beyond the listed size.
func CheckedOutput(body io.ReadCloser, want task.OutputFile, mismatch error) io.ReadCloser {
	return &checkedOutput{body, want, hashing.New(), mismatch}
}

type checkedOutput struct {
	io.ReadCloser
	want     task.OutputFile // Size counts down
	sum      *hashing.Hasher
	mismatch error
}

func (o *checkedOutput) Read(p []byte) (int, error) {
	n, err := o.ReadCloser.Read(p)
	o.sum.Write(p[:n])
	o.want.Size -= int64(n)
	if o.want.Size < 0 || err == io.EOF && (o.want.Size > 0 || o.sum.Digest() != o.want.Digest) {
		return 0, o.mismatch
	}
	return n, err
}
