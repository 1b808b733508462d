// Package filters holds the system call filters of native programs and images, so that they can be audited together:
//
//   - Executable is for a native program, which may also use the files in its own root directory.
//   - Image is for the programs of a container image, which may also start each other and communicate.
//   - Supervisor is for the process that watches a native program or an image.
//
// Each filter is an allowlist in which the first matching rule applies, so the order of the rules matters.
package filters
