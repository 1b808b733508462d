//go:build !windows

package appcontainer

// Remove does nothing, because only Windows has AppContainers.
func Remove() error { return nil }
