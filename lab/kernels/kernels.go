// Package kernels carries small programs that measure the sandbox: what
// scientific programs do, and what hostile ones do.
//
// Each kernel is one C source, built twice: to a WebAssembly module, which lies
// here, and natively by whoever wants to compare. It computes for as many
// rounds as its argument says, none for 0, and prints a digest, the same both
// ways. build.sh makes the same bytes from the sources again.
//
// One program is in Go, and is built both ways by whoever compares: a module of
// Go is too large to be carried.
//
// The package promises only these files, unchanged. It does no I/O, starts no
// goroutine, and never runs a program itself.
package kernels

import (
	"bytes"
	"embed"
	"io/fs"
	"path"
	"slices"
)

// A Kernel is one program that computes.
type Kernel struct {
	Name string
	What string // it computes, for people

	// PerSecond is how many rounds take about a second natively.
	PerSecond uint64
}

// All lists the kernels. The caller owns the list.
func All() []Kernel { return slices.Clone(all) }

var all = []Kernel{
	{"nbody", "64-body gravity simulation", 12_000},
	{"matrix32", "matrix products, single precision", 4_000},
	{"matrix64", "matrix products, double precision", 2_000},
	{"sieve", "prime numbers", 50_000},
	{"collatz", "lengths of Collatz sequences", 10_000},
	{"sha256", "SHA-256", 7_000},
	{"mix", "hashing, sorting, allocating", 1_000},
	{"fft", "Fourier transforms", 60_000},
	{"network", "neural network training", 25_000},
}

// GoPerSecond is how many rounds of GoSource take about a second natively.
const GoPerSecond = 2_500

//go:embed golang/main.go
var goSource []byte

// GoSource is the source of the program in Go: all of its package main, which
// needs nothing but the standard library. The caller may change it.
func GoSource() []byte { return bytes.Clone(goSource) }

//go:embed *.wasm src/*.c src/*.h python/*.py
var files embed.FS

// Module is the kernel as a WebAssembly module. The caller may change it.
func (k Kernel) Module() []byte { return module(k.Name) }

// Guest is a program that does what its first argument says (end, compute,
// call, nest or write; all but the first for ever), while it holds as many MiB
// of memory as its second says. It is as large as usual programs.
func Guest() []byte { return module("guest") }

// State is a program in steps that never ends, and holds 64 MiB of memory that
// cannot be compressed.
func State() []byte { return module("state") }

// Products is a program that multiplies matrices for as long as it is told; src/products.c says how.
func Products() []byte { return module("products") }

// Replay is a program that makes the calls of matrix products which its input lists; src/replay.c says how.
func Replay() []byte { return module("replay") }

// Noise is a program that prints a given number of incompressible bytes; src/noise.c says how.
func Noise() []byte { return module("noise") }

func module(name string) []byte { return file(name + ".wasm") }

func file(name string) []byte {
	b, err := files.ReadFile(name)
	if err != nil {
		panic(err) // every name is in this file, and a test reads each
	}
	return b
}

// PythonPrograms names the programs in Python. Each takes about a second natively, and prints the same everywhere.
func PythonPrograms() []string { return []string{"nbody", "pi", "objects", "library"} }

// Python is the source of one of PythonPrograms.
func Python(name string) string { return string(file("python/" + name + ".py")) }

// Sources holds the C sources of all kernels.
func Sources() fs.FS {
	sources, err := fs.Sub(files, "src")
	if err != nil {
		panic(err) // only an invalid path gives one
	}
	return sources
}

// Compile is the command line, but for the compiler itself, that makes a
// native program of the kernel in a folder that holds Sources. Its options are
// those that the module was built with.
func (k Kernel) Compile(folder, program string) []string {
	return []string{
		"-std=c11", "-O3", "-ffp-contract=off", "-fno-math-errno",
		"-o", program, path.Join(folder, "kernel.c"), path.Join(folder, k.Name+".c"), "-lm",
	}
}
