package toolchain

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/wasm"
)

// exceptionOptions make LLVM compile C++ exceptions and longjmp to the instructions that wasm.LowerExceptions removes.
func (t *Toolchain) exceptionOptions() []string {
	options := []string{"-wasm-enable-eh", "-wasm-enable-sjlj"}
	if t.version >= 20 {
		options = append(options, "-wasm-use-legacy-eh")
	}
	return options
}

// exceptionFlags avoid -fwasm-exceptions, which would also enable other features and select other libraries.
func (t *Toolchain) exceptionFlags() []string {
	flags := []string{"-mexception-handling", "-Xclang", "-exception-model=wasm", "-Wno-wasm-exception-spec"}
	for _, option := range t.exceptionOptions() {
		flags = append(flags, "-mllvm", option)
	}
	return flags
}

// exceptionLinkFlags are needed with -flto, where the linker generates the code.
func (t *Toolchain) exceptionLinkFlags() (flags []string) {
	for _, option := range append(t.exceptionOptions(), "-exception-model=wasm") {
		flags = append(flags, "-Wl,-mllvm,"+option)
	}
	return flags
}

// outputOf returns the file that a link command writes.
func outputOf(args []string) string {
	output := "a.out"
	for i, arg := range args {
		switch {
		case i > 0 && (args[i-1] == "-o" || args[i-1] == "--output"):
			output = arg
		case strings.HasPrefix(arg, "--output="):
			output = arg[len("--output="):]
		case strings.HasPrefix(arg, "-o"):
			output = arg[len("-o"):]
		}
	}
	return output
}

// lower removes the exception instructions from a linked program. If the sandbox would refuse the program for another
// reason, lower leaves it alone and returns a warning, because configure scripts link programs that they never run.
func lower(path string) (warning string, err error) {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() { // a dry run, or -o /dev/null
		return "", nil
	}
	program, err := fsutil.ReadFile(path)
	if err != nil {
		return "", err
	}
	lowered, err := wasm.LowerExceptions(program)
	switch {
	case errors.Is(err, wasm.ErrNotWasm): // such as a precompiled header
		return "", nil
	case err != nil:
		return fmt.Sprintf("sheaf: warning: %s: %v\n", path, err), nil
	case slices.Equal(lowered, program):
		return "", nil
	}
	return "", fsutil.Save(path, lowered, info.Mode().Perm())
}
