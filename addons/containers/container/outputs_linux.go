package container

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/containers/image"
	"github.com/sheafgrid/sheaf/internal/integrity/hashing"
	"github.com/sheafgrid/sheaf/internal/sandbox/child"
	"github.com/sheafgrid/sheaf/task"
)

// collect adds the diagnostic and the outputs to a result. Most violations of the rules for outputs can be detected
// only now, after the program has exited, and replace its exit code.
func (c *Container) collect(r *child.Result) error {
	text := make([]byte, child.MaxDiagnostic)
	n, err := c.stderr.ReadAt(text, 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	r.Diagnostic = string(text[:n])
	if r.Exit.Trap() {
		return nil
	}
	list, err := c.list()
	tooMuch := len(c.paths) > task.MaxOutputFiles || uint64(list.Size()) > c.Limits.Output
	if err == nil && !tooMuch {
		if err = cmp.Or(list.Check(), sameName(list)); err == nil {
			r.Outputs = list
		}
	}
	switch {
	case len(c.special) > 0 && !c.image.IsVersion3():
		r.Outputs = slices.DeleteFunc(r.Outputs, func(f task.OutputFile) bool { return c.paths[f.Name] == "" }) // the streams
		err = fmt.Errorf("%.80q is a link, a pipe or a socket, but outputs must be regular files; "+
			"create it in /tmp instead, or use the default image version, which leaves it out", c.special[0])
	case errors.Is(err, task.ErrBadOutput):
	case err == nil && tooMuch:
		r.Exit = task.ExitOutputLimit
		return nil
	default:
		return err
	}
	reason := "\n" + err.Error() + "\n"
	r.Exit, r.Diagnostic = task.ExitBadOutput, r.Diagnostic[:min(n, child.MaxDiagnostic-len(reason))]+reason
	return nil
}

// sameName returns an error if some file system would treat the names of two outputs as equal.
func sameName(list task.OutputList) error {
	seen := make(map[string]string, len(list))
	for _, f := range list {
		name := task.FoldName(f.Name)
		if other := seen[name]; other != "" {
			return fmt.Errorf("%w: both %q and %q exist, and some file systems treat them as the same name", task.ErrBadOutput, other, f.Name)
		}
		seen[name] = f.Name
	}
	return nil
}

// list returns the streams that are not empty and the files under /out, as far as they count as results.
// A directory with a forbidden name is an error
// that wraps task.ErrBadOutput, because its files may be unreachable.
func (c *Container) list() (list task.OutputList, err error) {
	if c.image == nil {
		err = c.listDir("/out", &list)
	} else if err = c.listDir(imageRoot+"/out", &list); err == nil {
		work := imageRoot + image.WorkFolder
		if info, missing := os.Lstat(work); missing == nil && info.IsDir() {
			err = c.listDir(work, &list)
		}
	}
	if len(c.special) > 0 && c.image.IsVersion3() {
		// This text is part of the result, so it must never be reworded. If it does not fit, the outputs exceed their limit.
		_, _ = fmt.Fprintf(c.stderr, "\nsheaf: Warning: links, pipes and sockets are left out of the outputs (%d in all): %+.80q\n",
			len(c.special), c.special[:min(len(c.special), 20)])
	}
	for name, f := range c.streams() {
		info, err := f.Stat()
		if err != nil {
			return nil, err
		}
		if info.Size() > 0 && c.space.Counts(name) {
			list = append(list, task.OutputFile{Name: name, Size: info.Size()})
		}
	}
	list.Sort()
	return list, err
}

// listDir adds the files under dir to the list, except those whose names are already in it.
func (c *Container) listDir(dir string, list *task.OutputList) error {
	isMirror := c.image.IsVersion2() && dir == imageRoot+image.WorkFolder
	return fs.WalkDir(os.DirFS(dir), ".", func(path string, d fs.DirEntry, err error) error {
		location, name := dir+"/"+path, task.OutputDir+c.outputPath(path)
		switch {
		case err != nil || path == ".":
			return err
		case d.IsDir() && location == imageRoot+image.WorkFolder:
			return fs.SkipDir
		case isMirror && d.IsDir() && d.Name() == "__pycache__":
			return fs.SkipDir
		case d.IsDir() && !c.space.Counts(name) && task.CheckPath(c.outputPath(path)) != nil:
			return fs.SkipDir
		case !c.space.Counts(name), isMirror && c.work[path].untouched(location, d):
			return nil
		case d.IsDir():
			if err := task.CheckPath(c.outputPath(path)); err != nil {
				return fmt.Errorf("%w: %w", task.ErrBadOutput, err)
			}
			return nil
		case !d.Type().IsRegular():
			if target, _ := os.Readlink(location); strings.HasPrefix(target, "/in/") || target != "" && target == c.links[name] {
				return nil // a link to an input
			}
			c.special = append(c.special, path)
			return nil
		}
		if other := c.paths[name]; other != "" && (other != imageRoot+"/out/"+path || !c.mayDrop(location, other, *list)) {
			return fmt.Errorf("%w: two files would be returned as %.80q; rename one of them", task.ErrBadOutput, name)
		}
		info, err := d.Info()
		if err == nil && c.paths[name] == "" {
			c.paths[name], *list = location, append(*list, task.OutputFile{Name: name, Size: info.Size()})
		}
		return err
	})
}

// mayDrop reports whether a file in the working directory may give way to its namesake in /out, which is in the list.
// Version 2 allows that only for a copy, because its scripts reach /out as "..", and expect both files to be kept.
func (c *Container) mayDrop(file, namesake string, list task.OutputList) bool {
	tooLarge := uint64(list.Size()) > c.Limits.Output // the task fails anyway, and sparse files would take long to read
	return !c.image.IsVersion2() || tooLarge || sameContent(file, namesake)
}

func sameContent(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	if errA != nil || errB != nil || infoA.Size() != infoB.Size() {
		return false
	}
	_, digestA, errA := hashing.File(a)
	_, digestB, errB := hashing.File(b)
	return errA == nil && errB == nil && digestA == digestB
}

// outputPath returns the path under which a file is returned. Version 2 escapes the characters that Windows forbids, as
// in a URL. It also drops the .\ of scripts that were written for Windows, which would make the file hidden.
func (c *Container) outputPath(path string) string {
	if !c.image.IsVersion2() {
		return path
	}
	return nameEscaper.Replace(cmp.Or(strings.TrimPrefix(path, `.\`), path))
}

var nameEscaper = strings.NewReplacer(`\`, "%5C", ":", "%3A", "*", "%2A", "?", "%3F", `"`, "%22", "<", "%3C", ">", "%3E", "|", "%7C", "\n", "%0A", "\t", "%09")

func (c *Container) streams() map[string]*os.File {
	return map[string]*os.File{task.OutputStdout: c.stdout, task.OutputStderr: c.stderr}
}

// Tail fills b with the end of a stream, and returns the number of bytes and the stream's size.
func (c *Container) Tail(stream string, b []byte) (n int, size int64) {
	f := c.streams()[stream]
	if info, err := f.Stat(); err == nil {
		size = info.Size() // first, so that later output is noticed
	}
	return len(tail(f, b)), size
}

// OpenOutput opens one of Result.Outputs for ReadAt. The program has exited, so it cannot replace the file with a link.
func (c *Container) OpenOutput(name string) (*os.File, error) {
	if f := c.streams()[name]; f != nil {
		return f, nil
	}
	return os.Open(c.paths[name])
}
