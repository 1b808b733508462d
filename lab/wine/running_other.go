//go:build !windows

package wine

// Running reports whether this process runs under Wine.
func Running() bool { return false }
