package local

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/task"
)

// heavyWeight is from which wasm.Function.Weight on compiling may fail. Measured on wazero: a loop around a switch takes
// 430 MiB at this weight, and the sandbox grants 512 MiB beside the program's own memory. Other shapes take a third.
const heavyWeight = 500_000

// HeavyFunction says which function of a program may be too large for an engine to compile, and what to do; "" if none
// is. It reads the file as the compiler left it, since the module that is shipped has no names.
func HeavyFunction(path string) string {
	const largestModule = 256 << 20 // a container image may have gigabytes
	if info, err := os.Stat(path); err != nil || info.Size() > largestModule {
		return "" // advice is not worth an error
	}
	module, err := os.ReadFile(path)
	if err != nil {
		return ""
	}
	f, err := wasm.Heaviest(module)
	if err != nil || f.Weight() < heavyWeight {
		return ""
	}
	name, toName := f.Name, ""
	if name == "" {
		name, toName = fmt.Sprint("number ", f.Index), "To see the function's name, link without -s or --strip-all. "
	}
	return fmt.Sprintf("Function %s may be too large for volunteers' machines to compile: it has %s of code, with %d variables across %d blocks. "+
		"%sSplit it, or build with less inlining: without -flto, or with -Os or -fno-inline",
		name, quantity.BytesText(int64(f.Bytes)), f.Variables, f.Blocks, toName)
}

// ExplainMemory names the function where a run of the program in a file failed because compiling took too much memory.
// It returns other errors as they are.
func ExplainMemory(path string, err error) error {
	if !errors.Is(err, sandbox.ErrNoMemory) && !errors.Is(err, sandbox.ErrOutgrown) {
		return err
	}
	if heavy := HeavyFunction(path); heavy != "" {
		return fmt.Errorf("compiling %s ran out of memory. %s", filepath.Base(path), heavy)
	}
	return err
}

// ExplainMemory does so for one of the plan's programs.
func (f *Files) ExplainMemory(program task.Digest, err error) error {
	for _, blob := range f.plan.Blobs {
		if blob.Digest == program {
			return ExplainMemory(blob.File, err)
		}
	}
	return err
}
