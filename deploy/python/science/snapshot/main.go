// Command snapshot turns a linked module into one of the large Python runtimes:
//
//	snapshot LINKED.wasm RUNTIME.wasm
//
// It lowers the module's exceptions, has the module import its libraries in the sandbox, and keeps the resulting memory.
package main

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/task"
)

const childArgument = "sandbox-child"

func main() {
	if len(os.Args) == 2 && os.Args[1] == childArgument {
		os.Exit(sandbox.ChildMain(os.Stdin, os.Stdout))
	}
	if len(os.Args) != 3 {
		log.Fatal("usage: snapshot LINKED.wasm RUNTIME.wasm")
	}
	err := snapshot(os.Args[1], os.Args[2])
	if err != nil {
		log.Fatal(err)
	}
}

func snapshot(from, to string) error {
	module, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	module, err = wasm.LowerExceptionsFrom(module, "__wasm_longjmp") // combine.sh puts only CPython before it
	if err != nil {
		return err
	}
	memory, err := memoryAfterImports(module)
	if err != nil {
		return err
	}
	module, err = wasm.WithMemory(module, memory)
	if err != nil {
		return err
	}
	return os.WriteFile(to, module, 0o644)
}

func memoryAfterImports(module []byte) ([]byte, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	runner := sandbox.Runner{Command: []string{self, childArgument}, Eager: true}
	o, err := runner.Run(context.Background(), sandbox.Request{
		Module: module, Meter: wasm.LargeMeter, Args: []string{"-c", ""},
		Limits: task.Limits{Work: 1e12, Memory: 1 << 30, Output: wasm.MaxLargeBytes, Wall: 3_600_000},
	}, nil)
	if err != nil {
		return nil, err
	}
	if o.Exit != 0 || len(o.Outputs) != 1 { // a warning or a new file would be an output too
		return nil, fmt.Errorf("importing the libraries gave %s and %d outputs: %s", o.Exit, len(o.Outputs), o.Diagnostic)
	}
	return o.Contents[0], nil
}
