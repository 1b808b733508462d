// Package toolchain holds the headers and sources that adapt C and C++ programs to the sandbox. They are used by
// sheaf cc, and by the scripts that build the Python runtimes and the embedded modules.
package toolchain

import "embed"

// Files contains the directory support.
//
//go:embed all:support
var Files embed.FS
