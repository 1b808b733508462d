// Package cpython is the released API for preparing Python scripts: it finds the runtime, the modules that a script
// imports, and the packages that a job names.
//
// The work is done by addons/cpython, which documents the details. The types are declared here, and not as aliases,
// because their import path is part of the released API. The package starts no goroutine.
package cpython

import "context"

// Files are contents by their paths, which have forward slashes.
type Files map[string][]byte

// Stack is a set of compiled libraries, which has a runtime of its own. Each stack includes those before it.
type Stack int

// Tools are what a caller lends to the package. With none of them, the installed runtime is used, scripts are not
// checked, and packages travel as source, which tasks take longer to import.
type Tools struct {
	// Stack selects the runtime. For sets it.
	Stack Stack

	// Cache is a folder for what is slow to fetch or to compile.
	Cache string

	// Fetch brings a cluster's runtime to path, unless that file holds it already. It is called where none is installed.
	// The file's name tells the stack.
	Fetch func(ctx context.Context, path string) error

	// Run runs a module in the sandbox and returns its standard output. An exit other than 0 is an error.
	Run func(ctx context.Context, module []byte, args []string, in Files) ([]byte, error)

	// Say tells a person what takes long.
	Say func(format string, args ...any)
}
