package publisher

import (
	"context"
	"io"
	"os"
	"path/filepath"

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

// outputsOf are the levels whose outputs a folder holds.
func outputsOf(collect task.Collect, levels uint8, onlyReduced bool) (all []outputs) {
	if !onlyReduced {
		all = append(all, levelOutputs(collect, 0))
	}
	if levels > 1 {
		all = append(all, levelOutputs(collect, levels-1))
	}
	return all
}

// holds reports whether a finished directory has the outputs of a level.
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
func eachStored(root *os.Root, m *Manifest, spec *task.JobSpec, level uint8, fn func(original, right stored) error) (err error) {
	var errata errataByTask
	if m.Errata != nil {
		if errata, err = readErrata(root, spec, level); err != nil {
			return err
		}
	}
	o := levelOutputs(spec.Collect, level)
	return readResults(root, resultsName(level), spec.Count(level), func(l *ResultLine) error {
		original, right := o.locate(l), errata.apply(l)
		if right == l {
			return fn(original, original)
		}
		return fn(original, storedIn(errataFolder(level, l.Index), right))
	})
}
