//go:build unix

package doctor

import (
	"regexp"

	"golang.org/x/sys/unix"
)

// systemVersion names the kernel. It omits the release's suffix, which whoever built the kernel has chosen.
func systemVersion() string {
	var name unix.Utsname
	if unix.Uname(&name) != nil {
		return "unknown"
	}
	return unix.ByteSliceToString(name.Sysname[:]) + " " + string(regexp.MustCompile(`^\d+(\.\d+){0,2}`).Find(name.Release[:]))
}
