//go:build !linux

package system

// Spread has the system put the folders that are made in a folder into different parts of
// the disk. Only Linux can be asked for that.
func Spread(string) {}
