//go:build !unix

package manage

// belongsToOther returns false, because new files inherit the permissions of their directory here.
func belongsToOther(string) bool { return false }
