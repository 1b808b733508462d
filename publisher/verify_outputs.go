package publisher

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/task"
)

// outputCheck checks the outputs of one level as its results are read.
type outputCheck struct {
	*verifier
	outputs
	corrections errata

	stdout *os.File // nil before it is needed, and where it cannot be read
	opened bool
	seen   taskSet // that have a folder
}

// taskSet has one bit for each task of a level.
type taskSet []uint64

func (s *taskSet) add(i uint64) {
	for uint64(len(*s)) <= i/64 {
		*s = append(*s, 0)
	}
	(*s)[i/64] |= 1 << (i % 64)
}

func (s taskSet) has(i uint64) bool { return i/64 < uint64(len(s)) && s[i/64]&(1<<(i%64)) != 0 }

// resultWithErratum checks the outputs of a result, and those of its correction if it has one.
func (c *outputCheck) resultWithErratum(ctx context.Context, l *ResultLine) error {
	right := c.corrections.apply(c.level, l)
	switch {
	case right == l:
		return c.result(ctx, l)
	case c.report.Manifest.predatesFormat3():
		return cmp.Or(c.result(ctx, l), c.files(ctx, errataFolder(c.level, l.Index), right.Files))
	}
	return cmp.Or(c.result(ctx, right), c.files(ctx, originalsFolder(c.level, l.Index), l.Files))
}

// uncounted checks a directory that should hold exactly these files, which are not counted as outputs.
func (v *verifier) uncounted(ctx context.Context, dir string, want []task.OutputFile) error {
	before := v.report.Counts
	err := (&outputCheck{verifier: v}).files(ctx, dir, want)
	v.report.Counts = before
	return err
}

// result checks the outputs of one result. An error means ctx's end.
func (c *outputCheck) result(ctx context.Context, l *ResultLine) error {
	var files []task.OutputFile
	for _, f := range l.Files {
		if c.inStdout(&f) {
			if err := c.segment(ctx, l.Index, &f); err != nil {
				return err
			}
			continue
		}
		files = append(files, f)
	}
	if len(files) == 0 {
		return ctx.Err()
	}
	dir := c.folder(l.Index)
	top, _, _ := strings.Cut(dir, "/")
	c.expected[top] = true
	if c.level == 0 {
		c.seen.add(l.Index)
	}
	return c.files(ctx, dir, files)
}

// segment checks a standard output in the file of all.
func (c *outputCheck) segment(ctx context.Context, index uint64, f *task.OutputFile) error {
	at := c.next(index, f).offset
	file := c.open()
	if file == nil {
		return ctx.Err()
	}
	got, err := hashRange(ctx, file, at, f.Size)
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.Is(err, io.ErrUnexpectedEOF):
		c.report.add(stdoutName, "the file is truncated: the standard output of task %d should be %d bytes at offset %d", index, f.Size, at)
	case err != nil:
		c.report.add(stdoutName, "it cannot be read: %v", err)
	case got != f.Digest:
		c.report.add(stdoutName, "the standard output of task %d was modified: the %d bytes at offset %d have digest %s, expected %s",
			index, f.Size, at, got, f.Digest)
	default:
		c.right(f)
	}
	return nil
}

func (c *outputCheck) open() *os.File {
	if c.opened {
		return c.stdout
	}
	c.opened = true
	c.expected[stdoutName] = true
	var err error
	if c.stdout, err = openRegular(c.root, stdoutName); err != nil {
		c.unreadable(stdoutName, err)
	}
	return c.stdout
}

func (c *outputCheck) right(f *task.OutputFile) {
	c.report.Files++
	if c.level > 0 {
		c.report.Reduced++
	}
	c.report.Bytes += f.Size
	if c.progress != nil {
		c.progress(f.Size)
	}
}

// finish looks for what is there beyond the results.
func (c *outputCheck) finish(ctx context.Context) error {
	if c.concat {
		if file := c.open(); file != nil {
			if info, err := file.Stat(); err != nil {
				c.unreadable(stdoutName, err)
			} else if info.Size() > c.offset {
				c.report.add(stdoutName, "the file is %d bytes, but the standard output of all tasks totals %d bytes", info.Size(), c.offset)
			}
		}
	}
	top := path.Dir(c.folder(0))
	if c.level != 0 || !c.expected[top] {
		return ctx.Err()
	}
	dir, err := c.root.Open(top)
	if err != nil {
		return nil // each of its files was reported
	}
	defer dir.Close()
	for {
		entries, err := dir.ReadDir(1024)
		for _, e := range entries {
			if !c.isTask(e.Name()) && !fsutil.IsLitter(e.Name()) {
				c.extra(top+"/"+e.Name(), e)
			}
		}
		if err != nil || ctx.Err() != nil {
			if err != nil && err != io.EOF {
				c.unreadable(top, err)
			}
			return ctx.Err()
		}
	}
}

// isTask reports whether a name is that of a task with outputs.
func (c *outputCheck) isTask(name string) bool {
	i, err := strconv.ParseUint(name, 10, 64)
	return err == nil && path.Base(c.folder(i)) == name && c.seen.has(i)
}

// expectAll is for results that cannot be read: nobody can tell then which outputs are extra.
func (c *outputCheck) expectAll() {
	for _, name := range []string{stdoutName, tasksName, reducedName, provisionalName} {
		c.expected[name] = true
	}
}

func (c *outputCheck) close() {
	if c.stdout != nil {
		_ = c.stdout.Close()
	}
}

// files checks a folder that should hold exactly these files.
func (c *outputCheck) files(ctx context.Context, dir string, want []task.OutputFile) error {
	folders := map[string]bool{dir: true}
	for _, f := range want {
		for d := path.Dir(f.Name); d != "."; d = path.Dir(d) {
			folders[dir+"/"+d] = true
		}
	}
	there := map[string]fs.DirEntry{}
	c.walk(dir, folders, there)
	for i := range want {
		name := dir + "/" + want[i].Name
		if !c.claim(name, there) {
			c.report.add(name, "it is missing")
			continue
		}
		switch err := checkFile(ctx, c.root, name, &want[i]); {
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.Is(err, errModified):
			c.report.add(name, "%v", err)
		case err != nil:
			c.unreadable(name, err)
		default:
			c.right(&want[i])
		}
	}
	for _, name := range slices.Sorted(maps.Keys(there)) {
		if !fsutil.IsLitter(path.Base(name)) {
			c.extra(name, there[name])
		}
	}
	return nil
}

// walk collects what is in a folder, and in those below it that should be there, following no links.
func (c *outputCheck) walk(dir string, folders map[string]bool, there map[string]fs.DirEntry) {
	info, err := c.root.Lstat(dir)
	if err != nil || !info.IsDir() {
		return // its files are reported as missing
	}
	entries, err := readFolder(c.root, dir)
	if err != nil {
		c.unreadable(dir, err)
	}
	for _, e := range entries {
		name := dir + "/" + e.Name()
		switch {
		case e.IsDir() && folders[name]:
			c.walk(name, folders, there)
		case e.IsDir() || e.Type().IsRegular():
			there[name] = e
		default:
			c.report.add(name, "expected a regular file, found %s", kindOf(e.Type()))
		}
	}
}

// claim takes a file out of what is there, if it is. Its name may differ where case or accents are folded.
func (c *outputCheck) claim(name string, there map[string]fs.DirEntry) bool {
	if e, ok := there[name]; ok && e.Type().IsRegular() {
		delete(there, name)
		return true
	}
	info, err := c.root.Lstat(name)
	if err != nil || !info.Mode().IsRegular() {
		return false
	}
	for other, e := range there {
		if same, err := e.Info(); err == nil && os.SameFile(info, same) {
			delete(there, other)
			return true
		}
	}
	return false
}

// maxEntries bounds how much of one folder is looked at: none that was fetched has as many.
const maxEntries = 2 * task.MaxTableFiles

func readFolder(root *os.Root, dir string) ([]fs.DirEntry, error) {
	f, err := root.Open(dir)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	entries, err := f.ReadDir(maxEntries)
	if err == io.EOF {
		err = nil
	}
	slices.SortFunc(entries, func(a, b fs.DirEntry) int { return strings.Compare(a.Name(), b.Name()) })
	return entries, err
}
