package sandbox

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/image"
	"github.com/sheafgrid/sheaf/task"
)

// collect lists what a program left, by the contract of WebAssembly programs. Those end at the call that breaks a
// limit; here most of that shows at the end, with the same result.
func (root *nativeRoot) collect(end nativeEnd, l task.Limits) (Outcome, error) {
	o := Outcome{Exit: end.exit, Work: end.work, Memory: end.memory, Left: end.left}
	said := make([]byte, maxDiagnostic)
	n, err := root.stderr.ReadAt(said, 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return Outcome{}, fmt.Errorf("%w: %w", ErrEngine, err)
	}
	o.Diagnostic = string(said[:n])
	if end.exit.Trap() {
		return o, nil
	}
	o.Outputs, err = root.list()
	if errors.Is(err, task.ErrBadOutput) {
		return o.refuse(err), nil
	}
	if err != nil {
		return Outcome{}, fmt.Errorf("%w: %w", ErrEngine, err)
	}
	files := slices.DeleteFunc(slices.Clone(o.Outputs), func(f task.OutputFile) bool { return root.streams()[f.Name] != nil })
	switch {
	case len(files) > task.MaxOutputFiles, uint64(o.Outputs.Size()) > l.Output:
		o.Exit, o.Outputs = task.ExitOutputLimit, nil
	default:
		if err = o.Outputs.Check(); err == nil {
			err = sameName(o.Outputs)
		}
		if err != nil {
			return o.refuse(err), nil
		}
	}
	return o, nil
}

// refuse is the outcome of a program that used a name which is not allowed. It is told as WebAssembly's are.
func (o Outcome) refuse(why error) Outcome {
	end := "\n" + why.Error() + "\n"
	o.Diagnostic = o.Diagnostic[:min(len(o.Diagnostic), maxDiagnostic-len(end))] + end
	o.Exit, o.Outputs = task.ExitBadOutput, nil
	return o
}

// sameName is an error about two outputs whose names some file system takes for one.
func sameName(list task.OutputList) error {
	seen := make(map[string]string, len(list))
	for _, f := range list {
		name := task.FoldName(f.Name)
		if other := seen[name]; other != "" {
			return fmt.Errorf("%q and %q are there, and some systems take the two for one name", other, f.Name)
		}
		seen[name] = f.Name
	}
	return nil
}

// list lists the streams that are not empty and the files under /out. A folder with a forbidden name is an error that
// wraps task.ErrBadOutput: its files may be out of reach.
func (root *nativeRoot) list() (list task.OutputList, err error) {
	for name, f := range root.streams() {
		info, err := f.Stat()
		if err != nil {
			return nil, err
		}
		if info.Size() > 0 {
			list = append(list, task.OutputFile{Name: name, Size: info.Size()})
		}
	}
	root.places = map[string]string{}
	err = root.listFolder(root.out, &list)
	if root.image != nil && err == nil {
		work := imageRoot + image.WorkFolder
		if info, missing := os.Lstat(work); missing == nil && info.IsDir() {
			err = root.listFolder(work, &list)
		}
	}
	list.Sort()
	return list, err
}

// listFolder adds the files of a folder whose names are still free.
func (root *nativeRoot) listFolder(folder string, list *task.OutputList) error {
	return fs.WalkDir(os.DirFS(folder), ".", func(path string, d fs.DirEntry, err error) error {
		place, name := folder+"/"+path, task.OutputDir+path
		switch {
		case err != nil || path == ".":
			return err
		case d.IsDir() && place == imageRoot+image.WorkFolder:
			return fs.SkipDir
		case d.IsDir():
			if err := task.CheckPath(path); err != nil {
				return fmt.Errorf("%w: %w", task.ErrBadOutput, err)
			}
			return nil
		case !d.Type().IsRegular():
			if target, _ := os.Readlink(place); strings.HasPrefix(target, "/in/") {
				return nil // an input by another name
			}
			return fmt.Errorf("%w: %.80q is a link, a pipe or a socket, and only files are returned; make it in /tmp", task.ErrBadOutput, path)
		}
		info, err := d.Info()
		if err == nil && root.places[name] == "" {
			root.places[name], *list = place, append(*list, task.OutputFile{Name: name, Size: info.Size()})
		}
		return err
	})
}

func (root *nativeRoot) streams() map[string]*os.File {
	return map[string]*os.File{task.OutputStdout: root.stdout, task.OutputStderr: root.stderr}
}

// sendTo writes what was listed. The program is gone, so it cannot put links in their places.
func (root *nativeRoot) sendTo(w io.Writer, list task.OutputList) error {
	buffer := make([]byte, maxFrame[frameContent])
	for _, out := range list {
		f := root.streams()[out.Name]
		if f == nil {
			var err error
			if f, err = os.Open(root.places[out.Name]); err != nil {
				return fmt.Errorf("%w: %w", ErrEngine, err)
			}
		}
		n, err := io.CopyBuffer(w, io.NewSectionReader(f, 0, out.Size), buffer)
		if err = errors.Join(err, f.Close()); err != nil || n != out.Size {
			return fmt.Errorf("%w: output %q ended after %d bytes: %w", ErrEngine, out.Name, n, err)
		}
	}
	return nil
}
