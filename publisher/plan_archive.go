package publisher

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/integrity/hashing"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/sandbox/inputarchive"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/publisher/software"
	"github.com/sheafgrid/sheaf/task"
)

// archivePath is the path of the archive among a job's inputs. Programs never see it.
const archivePath = ".sheaf-archive"

// maxArchiveInMemory is the size up to which an archive is kept in memory, so that local tasks need not reopen its files.
const maxArchiveInMemory = 64 << 20

// needsArchive reports whether the job has too many inputs to list. Volunteers hold an archive in memory.
func (f *JobFile) needsArchive() bool { return len(f.Inputs) > task.MaxInputs }

// splitInputs decides which inputs the specification lists, given that it has some others already. If they do not all
// fit, all but the standard input are packed into an archive.
func (f *JobFile) splitInputs(others int) (listed, packed []InputFile) {
	if others+len(f.Inputs) <= task.MaxInputs {
		return f.Inputs, nil
	}
	for _, in := range f.Inputs {
		if in.Path != f.Stdin {
			packed = append(packed, in)
		} else {
			listed = append(listed, in)
		}
	}
	return listed, packed
}

func byPath(a, b InputFile) int { return strings.Compare(a.Path, b.Path) }

// planTaskInputs adds the inputs of level 0, and returns the path of their archive if they need one.
func (pl *planner) planTaskInputs(ctx context.Context, p *Plan, count counter) (archive string, err error) {
	listed, packed := pl.splitInputs(len(p.Spec.Inputs))
	err = pl.planInputs(ctx, p, "inputs", listed, &p.Spec.Inputs, count)
	if err != nil || len(packed) == 0 {
		return "", err
	}
	if err := pl.checkPackedPaths(packed, p.Spec.Inputs); err != nil {
		return "", err
	}
	room := pl.inputRoom()
	for _, in := range p.Spec.Inputs {
		room -= in.Size
	}
	a, err := software.Once(pl.memo, func() (hashed, error) { return pl.archive(ctx, packed, maxArchiveInMemory, count) }, "archive", packed)
	switch {
	case err != nil:
		return "", err
	case a.Size > room:
		return "", pl.Fail("inputs", "together with their names, the files take %s; leave some out", quantity.Excess(pl.inputRoom()-room+a.Size, pl.inputRoom()))
	}
	p.Spec.Inputs = append(p.Spec.Inputs, p.input(archivePath, a))
	return archivePath, nil
}

// checkPackedPaths applies the rules for paths that coordinators cannot check, because they never open an archive.
func (pl *planner) checkPackedPaths(packed []InputFile, listed []task.Input) error {
	paths := pl.splitPaths()
	if pl.Proof != nil {
		paths = append(paths, task.ProofDir)
	}
	if pl.readsResults() {
		paths = append(paths, task.ResultsDir)
	}
	for _, in := range listed {
		paths = append(paths, in.Path)
	}
	for _, in := range packed {
		if err := task.CheckPath(in.Path); err != nil {
			return pl.Fail("inputs", "%w", err)
		}
		paths = append(paths, in.Path)
	}
	uses := map[string]int{}
	for _, name := range paths {
		uses[name]++
	}
	for _, name := range paths {
		for at := name; at != path.Dir(at); at = path.Dir(at) {
			if uses[at] > 1 || uses[at] == 1 && at != name {
				return pl.Fail("inputs", "/in/%s is used by another input or reserved for results; give %q another path", at, name)
			}
		}
	}
	return nil
}

// archive hashes the archive of some files, without writing it to disk. It stays in memory if it has at most keep bytes.
func (pl *planner) archive(ctx context.Context, inputs []InputFile, keep int64, count counter) (hashed, error) {
	var a archiveReader
	var entries []inputarchive.File
	size := int64(0)
	for _, in := range slices.SortedFunc(slices.Values(inputs), byPath) {
		file, local, err := openLocal(pl.local(in.File))
		if err != nil {
			return hashed{}, pl.Unreadable("inputs", in.File, err)
		}
		_ = file.Close() // it was not read
		size += local.size
		a.files, a.ends = append(a.files, local), append(a.ends, size)
		entries = append(entries, inputarchive.File{Path: in.Path, Size: local.size})
	}
	a.index = inputarchive.Index(entries)
	size += int64(len(a.index))
	var kept bytes.Buffer
	sum, pieces := hashing.New(), task.PieceLister{}
	to := io.MultiWriter(sum, &pieces)
	if size <= keep {
		to = io.MultiWriter(to, &kept)
	}
	_, _ = to.Write(a.index) // these writers never fail
	contents := io.NewSectionReader(&a, int64(len(a.index)), size-int64(len(a.index)))
	if _, err := io.CopyBuffer(io.MultiWriter(to, count), pace.Interruptible(ctx, contents), make([]byte, copyBuffer)); err != nil {
		return hashed{}, err
	}
	var source io.ReaderAt = &a
	if kept.Len() > 0 {
		source = bytes.NewReader(kept.Bytes())
	}
	open := func(context.Context) (io.ReadCloser, error) {
		return fileSection{io.NewSectionReader(source, 0, size), io.NopCloser(nil)}, nil
	}
	return hashed{Blob{Digest: sum.Digest(), Size: size, What: fmt.Sprintf("%d input files", len(inputs)), open: open}, pieces.List()}, nil
}

// archiveReader reads an archive from the files that it is made of, opening one file at a time.
type archiveReader struct {
	index []byte
	files []localFile
	ends  []int64 // where each file ends, not counting the index
}

func (a *archiveReader) ReadAt(b []byte, offset int64) (n int, err error) {
	if offset < int64(len(a.index)) {
		n = copy(b, a.index[offset:])
	}
	for n < len(b) {
		at := offset + int64(n-len(a.index))
		i, _ := slices.BinarySearch(a.ends, at+1)
		if i == len(a.files) {
			return n, io.EOF
		}
		file, err := a.files[i].reopen()
		if err != nil {
			return n, err
		}
		left := a.ends[i] - at
		read, err := file.ReadAt(b[n:][:min(int64(len(b)-n), left)], a.files[i].size-left)
		_ = file.Close() // it was only read
		n += read
		if err != nil {
			return n, fmt.Errorf("%s: %w", a.files[i].path, err)
		}
	}
	return n, nil
}
