package child

import (
	"syscall"
	_ "unsafe" // for go:linkname
)

// The addresses of functions that package unix lacks. They are set in libsystem_darwin.s.
var sandboxInitAddress, procPidinfoAddress uintptr

//go:cgo_import_dynamic libc_sandbox_init sandbox_init "/usr/lib/libSystem.B.dylib"
//go:cgo_import_dynamic libc_proc_pidinfo proc_pidinfo "/usr/lib/libSystem.B.dylib"

// sandboxInit returns 0 on success. It passes no flags, so the profile is source text.
//
//go:uintptrescapes
func sandboxInit(profile, message uintptr) int32 {
	result, _, _ := callLibc(sandboxInitAddress, profile, 0, message, 0, 0, 0)
	return int32(result)
}

// procPidinfo returns the number of bytes that it wrote to the buffer, or 0 on failure.
//
//go:uintptrescapes
func procPidinfo(pid, flavor int, buffer, size uintptr) int32 {
	result, _, _ := callLibc(procPidinfoAddress, uintptr(pid), uintptr(flavor), 0, buffer, size, 0)
	return int32(result)
}

// callLibc calls libSystem without cgo, in the same way as package unix.
//
//go:linkname callLibc syscall.syscall6
func callLibc(function, a1, a2, a3, a4, a5, a6 uintptr) (r1, r2 uintptr, err syscall.Errno)
