// Package seccomp builds and installs system call filters on Linux. It also holds Compute, the filter for a process that
// runs WebAssembly. The filters for native programs are in addons/containers/filters.
//
// Each filter is an allowlist in which the first matching rule applies, so the order of the rules matters.
package seccomp
