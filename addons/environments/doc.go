// Package environments turns a job's requirements into a container image, without root or Docker. Its subpackages read
// the requirements, resolve them to a lock with uv and micromamba, and build the lock's layers, pinned so that different
// machines compute the same bytes. This package connects them. It also tells whether the WebAssembly runtime would meet
// a script's requirements, and explains failures that come from missing packages.
//
// # What it needs from the core
//
// BuildFor takes a software.Job and returns a software.Environment, which the publisher's planner uploads like any other
// image. Package cpython reads scripts and lists what the WebAssembly runtime has. The image's format belongs to the
// containers add-on, which also runs it.
//
// # How it is tested
//
// The subpackages are tested against fixtures. With -long, resolve and layers use real packages, and pins compares
// results across emulated CPUs; see .ci/parts/environments.sh. The environment*.txt scripts of cmd/sheaf test whole jobs.
package environments
