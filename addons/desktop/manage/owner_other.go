//go:build !unix

package manage

// IsForeign returns false, because new files inherit the permissions of their directory here.
func IsForeign(string) bool { return false }
