package software

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
)

const (
	RuntimeName = "python.wasm"  // the file that holds the interpreter, its standard library and numpy
	ArchiveName = "packages.zip" // the input in which the runtime looks for packages
)

// ErrNoRuntime is wrapped by the error about a large runtime that is missing.
var ErrNoRuntime = errors.New("this Python runtime is not on this machine")

// IsScript reports whether a program is Python's source, going by its name.
func IsScript(program string) bool { return strings.EqualFold(filepath.Ext(program), ".py") }

// Stack is a set of compiled libraries, which has a runtime of its own. Each stack includes those before it.
type Stack int

// The stacks.
const (
	Numpy   Stack = iota
	Data          // pandas and matplotlib
	Science       // scipy and scikit-learn
)

// String returns the stack's name in the API.
func (s Stack) String() string { return [...]string{"numpy", "data", "science"}[s] }

// File returns the name of the stack's runtime.
func (s Stack) File() string {
	if s == Numpy {
		return RuntimeName
	}
	return "python-" + s.String() + ".wasm"
}

// PythonTools are what a caller lends to the add-on for scripts. With none of them, only installed runtimes are used,
// scripts are not checked, and packages travel as source, which tasks take longer to import.
type PythonTools struct {
	// Stack selects the runtime. The planner sets it.
	Stack Stack

	// Cache is a folder for what is slow to fetch or to compile.
	Cache string

	// Fetch brings a cluster's large runtime to path, unless that file holds it already. It is called where none is installed.
	// The file's name tells the stack.
	Fetch func(ctx context.Context, path string) error

	// Run runs a module in the sandbox and returns its standard output. An exit other than 0 is an error.
	Run func(ctx context.Context, module []byte, args []string, in map[string][]byte) ([]byte, error)

	// Say tells a person what takes long.
	Say func(format string, args ...any)
}
