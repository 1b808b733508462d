// Package containers runs Linux executables and container images as tasks, without root or a container engine. Package
// image reads and unpacks images. Package container isolates and supervises a program, using the system call filters of
// package filters, the file locks of package locks and the process groups of package groups. This package checks whether
// all that works on a machine.
//
// # What it needs from the core
//
// Package sandbox starts the process, sends it the inputs and validates its reply. A container.Runtime goes in both
// sandbox.Runner.Native and sandbox.Extensions.Native. Unpacked images are kept by a container.Images in
// sandbox.Runner.Images, or by a client that has image.Describe in its Config. The isolation builds on packages child
// and seccomp.
//
// # How it is tested
//
// The TestNative tests of internal/sandbox run real programs against the limits, and TestTheSecondWallAlone tries
// forbidden calls from inside a container. They need user namespaces. Package image is fuzzed, and tested with malformed
// layers from lab/imagetest. The lock table is compared with the kernel's.
package containers
