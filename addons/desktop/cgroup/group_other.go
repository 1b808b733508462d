//go:build !linux

package cgroup

import "os/exec"

// Group is a placeholder for Linux's cgroups.
type Group struct{}

// Own returns nil, because only Linux has cgroups.
func Own() (*Group, error) { return nil, nil }

// Add returns functions that do nothing.
func (*Group) Add(uint64, int) (enter func(*exec.Cmd), leave func(), err error) {
	return func(*exec.Cmd) {}, func() {}, nil
}
