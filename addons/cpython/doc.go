// Package cpython makes Python scripts fit for the sandbox: it finds the runtime, the modules that a script imports, and
// the packages that a job names.
//
// The same files give the same Facts and the same archive of packages on every machine. Scripts and packages are parsed
// and compiled here, but never run. The Python program in the directory reader does the parsing, under this machine's
// python3 or in the sandbox that the caller provides. The package starts no goroutine.
//
// # What it needs from the core
//
// This package needs only files, digests and the types in publisher/software. Package download reads a cluster's runtimes
// with a publisher's account, and package sandboxed runs them with a sandbox.Runner.
//
// # How it is tested
//
// The tests use temporary directories and python3, and the reader has a fuzz target. With -long, they also
// use a real pip. The CI parts "python" and "science" run the real runtimes.
package cpython
