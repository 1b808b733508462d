package clang

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/wasm"
)

const jumpOption = "-wasm-enable-sjlj"

// failedOnJumps recognizes LLVM's crashes over setjmp in a catch block, or over the false declarations in configure's tests.
func failedOnJumps(said []byte) bool {
	return regexp.MustCompile(`error in backend: .*(?i:setjmp|longjmp)|Running pass 'WebAssembly Lower Emscripten`).Match(said)
}

func withoutJumps(flags []string) []string {
	i := slices.Index(flags, jumpOption)
	return slices.Concat(flags[:i-1], flags[i+1:])
}

// exceptionOptions make LLVM compile C++ exceptions and longjmp to the instructions that wasm.LowerExceptions removes.
func (t *Toolchain) exceptionOptions() []string {
	options := []string{"-wasm-enable-eh", jumpOption}
	if t.version >= 20 {
		options = append(options, "-wasm-use-legacy-eh")
	}
	return options
}

// exceptionFlags avoid -fwasm-exceptions, which would also enable other features and select other libraries.
func (t *Toolchain) exceptionFlags() []string {
	flags := []string{"-mexception-handling", "-Xclang", "-exception-model=wasm", "-Wno-wasm-exception-spec", "-fno-crash-diagnostics"}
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

// withResponseFiles replaces each @FILE by the words in that file.
func withResponseFiles(args []string) (all []string) {
	for _, arg := range args {
		name, isFile := strings.CutPrefix(arg, "@")
		if !isFile {
			all = append(all, arg)
			continue
		}
		text, _ := fsutil.ReadFile(name) // clang has reported any error
		for _, word := range regexp.MustCompile(`"[^"]*"|'[^']*'|\S+`).FindAllString(string(text), -1) {
			all = append(all, strings.Trim(word, `"'`))
		}
	}
	return all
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
