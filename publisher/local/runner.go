package local

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"sync"

	"github.com/sheafgrid/sheaf/internal/fsutil/userdir"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/cpython"
	"github.com/sheafgrid/sheaf/task"
)

// NewRunner returns a sandbox for a user who is waiting for the result. It keeps compiled code and unpacked images in
// the user's cache directory, and tells say about slow steps.
func NewRunner(say func(format string, args ...any)) (r sandbox.Runner, err error) {
	if !initialized {
		return r, publisher.CodeUsage.Errorf("local.Init has not been called; call it at the start of main")
	}
	r.Eager = true
	// Without a writable cache every task compiles, so each note is given once.
	var first, unsaved sync.Once
	r.Compiling = func(q *sandbox.Request) {
		first.Do(func() {
			say("compiling %s for this machine (first time only); this may take up to half a minute", programName(q.Module))
		})
	}
	r.Compiled = sync.OnceFunc(func() { say("finished compiling") })
	addNative(&r, say)
	if cache := userdir.Cache(); cache != "" {
		r.Code = sandbox.NewCodeCache(filepath.Join(cache, "code"), userdir.CodeCacheSize)
		r.Code.Unsaved = func(err error) {
			unsaved.Do(func() {
				say("compiled code could not be saved, so every task will compile it again (%v); check that %s is writable and has free space", err, cache)
			})
		}
	}
	r.Command, err = sandbox.ChildCommand()
	return r, err
}

// programName returns what a note calls a module. It recognizes Python by a message that CPython contains.
func programName(module []byte) string {
	if bytes.Contains(module, []byte("Fatal Python error")) {
		return "Python"
	}
	return "the program"
}

// PythonTools lets package cpython use the sandbox and the user's cache directory.
func PythonTools(say func(format string, args ...any)) cpython.Tools {
	return cpython.Tools{Cache: userdir.Cache(), Say: say, Run: func(ctx context.Context, module []byte, args []string, in cpython.Files) ([]byte, error) {
		runner, err := NewRunner(say)
		if err != nil {
			return nil, err
		}
		const hour = task.Millis(3_600_000)
		o, err := runner.Run(ctx, sandbox.Request{
			Module: module, Meter: wasm.MeterForSize(wasm.MatrixMeter, len(module)), Args: args, Inputs: WithFiles(nil, in),
			Limits: task.Limits{Work: task.MaxWork, Memory: 1 << 30, Output: 512 << 20, Wall: hour, Deadline: hour},
		}, nil)
		if err != nil {
			return nil, err
		}
		if o.Exit != 0 {
			return nil, fmt.Errorf("the runtime failed (%s); is it a build of %s? It wrote: %s", o.Exit, cpython.RuntimeName, terminal.ErrorSummary(o.Diagnostic, true))
		}
		for i, f := range o.Outputs {
			if f.Name == task.OutputStdout {
				return o.Contents[i], nil
			}
		}
		return nil, nil
	}}
}

// WithFiles adds files to inputs, replacing inputs that have the same paths.
func WithFiles(inputs []sandbox.InputFile, files cpython.Files) []sandbox.InputFile {
	for _, path := range slices.Sorted(maps.Keys(files)) {
		inputs = slices.DeleteFunc(inputs, func(in sandbox.InputFile) bool { return in.Path == path })
		inputs = append(inputs, sandbox.InputFile{Path: path, Size: int64(len(files[path])), Content: bytes.NewReader(files[path])})
	}
	return inputs
}
