package main

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/terminal"
)

// addStdin makes a file the standard input: one of the inputs if it lies among them, else one more, under its own name.
func (c *taskRunCommand) addStdin(q *sandbox.Request) (*os.File, error) {
	info, err := os.Stat(c.Stdin)
	if errors.Is(err, fs.ErrNotExist) && c.Stdin != "-" {
		return nil, fmt.Errorf("--stdin: there is no file %s", c.Stdin)
	} else if c.Stdin == "-" || err == nil && !info.Mode().IsRegular() {
		return nil, terminal.Usagef("--stdin %s: that is no ordinary file; write what the program is to read into one", c.Stdin)
	}
	file, openErr := os.Open(c.Stdin)
	if err := cmp.Or(err, openErr); err != nil {
		return nil, fmt.Errorf("--stdin: %w", err)
	}
	for _, in := range q.Inputs {
		if other, err := os.Stat(filepath.Join(c.In, in.Path)); err == nil && os.SameFile(info, other) {
			q.Stdin = in.Path
			return file, nil
		}
	}
	q.Stdin = info.Name()
	if slices.ContainsFunc(q.Inputs, func(in sandbox.InputFile) bool { return in.Path == q.Stdin }) {
		return nil, errors.Join(terminal.Usagef("--stdin %s: %s has another file of that name; rename one of them", c.Stdin, c.In), file.Close())
	}
	q.Inputs = append(q.Inputs, sandbox.InputFile{Path: q.Stdin, Size: info.Size(), Content: file})
	return file, nil
}

// folderInputs opens the files under a folder as a program's inputs.
func folderInputs(dir string) (inputs []sandbox.InputFile, closeAll func(), err error) {
	var files []*os.File
	closeAll = func() {
		for _, f := range files {
			_ = f.Close() // they were only read
		}
	}
	root, err := fsutil.OpenFolder(dir)
	if err != nil {
		return nil, nil, fmt.Errorf("folder of inputs: %w; name one that is there with --in", err)
	}
	defer root.Close()
	err = fs.WalkDir(root.FS(), ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		if info, err := root.Stat(path); err != nil {
			return err
		} else if !info.Mode().IsRegular() {
			return fmt.Errorf("%s is no ordinary file; remove it from the folder, or name another one with --in", filepath.Join(dir, path))
		}
		f, err := root.Open(path)
		if err != nil {
			return err
		}
		files = append(files, f)
		info, err := f.Stat()
		if err != nil {
			return err
		}
		inputs = append(inputs, sandbox.InputFile{Path: path, Size: info.Size(), Content: f})
		return nil
	})
	if err != nil {
		closeAll()
		return nil, nil, fmt.Errorf("inputs: %w", err)
	}
	return inputs, closeAll, nil
}
