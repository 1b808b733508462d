package trial

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/integrity/hashing"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/local"
	"github.com/sheafgrid/sheaf/task"
)

// Inputs are local files that serve as the inputs of a single run, without a job.
type Inputs struct {
	Files []sandbox.InputFile
	Stdin string // the path, among Files, of the standard input
}

// Open adds all files under dir, and makes the file stdin the standard input. Either path may be empty.
func (in *Inputs) Open(dir, stdin string) error {
	if dir != "" {
		root, err := fsutil.OpenFolder(dir)
		if err != nil {
			return fmt.Errorf("input directory: %w; pass an existing directory to --in", err)
		}
		defer root.Close()
		if err := in.addAll(root, dir); err != nil {
			return fmt.Errorf("inputs: %w", err)
		}
	}
	if stdin != "" {
		return in.setStdin(dir, stdin)
	}
	return nil
}

// addAll adds every file under root. Errors refer to root as dir.
func (in *Inputs) addAll(root *os.Root, dir string) error {
	return fs.WalkDir(root.FS(), ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		info, err := root.Stat(path)
		if err != nil {
			return err
		}
		if !info.Mode().IsRegular() { // opening a pipe could block forever
			return fmt.Errorf("%s is not a regular file; remove it, or choose a different directory with --in", filepath.Join(dir, path))
		}
		if len(in.Files) == sandbox.MaxInputs {
			return fmt.Errorf("%s has more than the limit of %s files; pack them into a zip file", dir, quantity.Grouped(sandbox.MaxInputs))
		}
		in.Files = append(in.Files, sandbox.InputFile{Path: path, Size: info.Size(), Content: local.ClosedFile(filepath.Join(dir, path))})
		return nil
	})
}

// setStdin makes a file the standard input. Unless the file is already among the inputs from dir, it is added under
// its base name.
func (in *Inputs) setStdin(dir, path string) error {
	info, err := os.Stat(path)
	switch {
	case path == "-" || err == nil && !info.Mode().IsRegular():
		return publisher.CodeUsage.Errorf("--stdin %s: not a regular file; save the program's input to a file first", path)
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("--stdin: %s does not exist", path)
	case err != nil:
		return fmt.Errorf("--stdin: %w", err)
	}
	nameTaken := false
	for _, f := range in.Files {
		if other, err := os.Stat(filepath.Join(dir, f.Path)); err == nil && os.SameFile(info, other) {
			in.Stdin = f.Path
			return nil
		}
		nameTaken = nameTaken || f.Path == info.Name()
	}
	if nameTaken {
		return publisher.CodeUsage.Errorf("--stdin %s: %s contains a different file with the same name; rename one of them", path, dir)
	}
	in.Stdin = info.Name()
	in.Files = append(in.Files, sandbox.InputFile{Path: in.Stdin, Size: info.Size(), Content: local.ClosedFile(path)})
	return nil
}

// SumInputs returns one digest of the contents of all inputs, which ties a checkpoint to them.
func SumInputs(inputs []sandbox.InputFile) (task.Digest, error) {
	var all []byte
	for _, in := range inputs {
		_, digest, err := hashing.Read(io.NewSectionReader(in.Content, 0, in.Size))
		if err != nil {
			return task.Digest{}, fmt.Errorf("input %s: %w", in.Path, err)
		}
		all = append(all, digest[:]...)
	}
	return task.Sum(all), nil
}

// SaveOutputs writes the files that a program left in /out to dir.
func SaveOutputs(dir string, o sandbox.Outcome) error {
	for i, f := range o.Outputs {
		name, isFile := strings.CutPrefix(f.Name, task.OutputDir)
		if !isFile { // standard output or standard error
			continue
		}
		path := filepath.Join(dir, name)
		err := os.MkdirAll(filepath.Dir(path), 0o755)
		if err == nil {
			err = fsutil.WriteFileAtomic(path, o.Contents[i], 0o644)
		}
		if err != nil {
			return fmt.Errorf("output: %w", err)
		}
	}
	return nil
}
