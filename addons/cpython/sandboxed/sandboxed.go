// Package sandboxed runs a Python runtime in this machine's sandbox, to check scripts and compile packages.
package sandboxed

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/sheafgrid/sheaf/addons/cpython"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/publisher/software"
	"github.com/sheafgrid/sheaf/task"
)

// Run runs a runtime with the given inputs, and returns its standard output. An exit other than 0 is an error.
func Run(ctx context.Context, runner sandbox.Runner, module []byte, args []string, in cpython.Files) ([]byte, error) {
	const hour = task.Millis(3_600_000)
	o, err := runner.Run(ctx, sandbox.Request{
		Module: module, Meter: wasm.MeterForSize(wasm.MatrixMeter, len(module)), Args: args, Inputs: WithFiles(nil, in),
		Limits: task.Limits{Work: task.MaxWork, Memory: 1 << 30, Output: 512 << 20, Wall: hour, Deadline: hour},
	}, nil)
	if err != nil {
		return nil, err
	}
	if o.Exit != 0 {
		return nil, fmt.Errorf("the runtime failed (%s); is it a build of %s? It wrote: %s", o.Exit, software.RuntimeName, terminal.ErrorSummary(o.Diagnostic, true))
	}
	for i, f := range o.Outputs {
		if f.Name == task.OutputStdout {
			return o.Contents[i], nil
		}
	}
	return nil, nil
}

// WithFiles adds files to inputs, replacing inputs that have the same paths.
func WithFiles(inputs []sandbox.InputFile, files cpython.Files) []sandbox.InputFile {
	for _, path := range slices.Sorted(maps.Keys(files)) {
		inputs = slices.DeleteFunc(inputs, func(in sandbox.InputFile) bool { return in.Path == path })
		inputs = append(inputs, sandbox.InputFile{Path: path, Size: int64(len(files[path])), Content: bytes.NewReader(files[path])})
	}
	return inputs
}
