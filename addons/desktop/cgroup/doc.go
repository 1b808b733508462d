// Package cgroup gives each task its own Linux control group, if systemd has delegated one to the client. It never
// changes a group that was not delegated, and does nothing on other systems.
package cgroup
