// Command finish does the steps of the Python runtimes' build that must run the runtime:
//
//	finish snapshot IN.wasm OUT.wasm              lowers exceptions, imports the libraries, and keeps the memory
//	finish profile IN.wasm OUT.wasm SCRIPT...     records which functions each training script calls
package main

import (
	"bytes"
	"context"
	"fmt"
	"log"
	"os"
	"slices"

	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/task"
)

const childArgument = "sandbox-child"

func main() {
	args := os.Args[1:]
	if slices.Equal(args, []string{childArgument}) {
		os.Exit(sandbox.Extensions{}.ChildMain(os.Stdin, os.Stdout))
	}
	if len(args) < 3 || args[0] != "snapshot" && args[0] != "profile" {
		log.Fatal("usage: finish snapshot|profile IN.wasm OUT.wasm [SCRIPT...]")
	}
	err := finish(args[0], args[1], args[2], args[3:])
	if err != nil {
		log.Fatal(err)
	}
}

func finish(step, from, to string, scripts []string) error {
	module, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	runner := sandbox.Runner{Command: []string{self, childArgument}, Eager: true}
	if step == "snapshot" {
		module, err = snapshot(runner, module)
	} else {
		module, err = profile(runner, module, scripts)
	}
	if err != nil {
		return err
	}
	return os.WriteFile(to, module, 0o644)
}

func snapshot(runner sandbox.Runner, module []byte) ([]byte, error) {
	module, err := wasm.LowerExceptionsFrom(module, "__wasm_longjmp") // combine.sh puts only CPython before it
	if err != nil {
		return nil, err
	}
	memory, err := run(runner, module, nil)
	if err != nil {
		return nil, fmt.Errorf("importing the libraries: %w", err)
	}
	return wasm.WithMemory(module, memory)
}

func profile(runner sandbox.Runner, module []byte, scripts []string) ([]byte, error) {
	const stackEnd = 4096 // training never gets that deep
	reporting, p, err := wasm.ReportCalls(module, stackEnd)
	if err != nil {
		return nil, err
	}
	cache, err := os.MkdirTemp("", "sheaf-profile-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(cache)
	runner.Code = sandbox.NewCodeCache(cache, 1<<30)
	for i, script := range scripts {
		source, err := os.ReadFile(script)
		if err != nil {
			return nil, err
		}
		calls, err := run(runner, reporting, source)
		if err == nil {
			err = p.Record(byte(i), calls)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", script, err)
		}
	}
	return p.AppendTo(module), nil
}

// run returns what the runtime writes to standard output. The script, if any, must leave no files and print no warnings.
func run(runner sandbox.Runner, module, script []byte) ([]byte, error) {
	q := sandbox.Request{
		Module: module, Meter: wasm.LargeMeter, Args: []string{"-c", ""},
		Limits: task.Limits{Work: 1e12, Memory: 1 << 30, Output: wasm.MaxLargeBytes, Wall: 3_600_000},
	}
	if script != nil {
		q.Args = []string{"/in/main.py"}
		q.Inputs = []sandbox.InputFile{{Path: "main.py", Size: int64(len(script)), Content: bytes.NewReader(script)}}
	}
	o, err := runner.Run(context.Background(), q, nil)
	if err != nil {
		return nil, err
	}
	if o.Exit != 0 || len(o.Outputs) != 1 {
		return nil, fmt.Errorf("%s, and %d outputs: %s", o.Exit, len(o.Outputs), o.Diagnostic)
	}
	return o.Contents[0], nil
}
