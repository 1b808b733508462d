package seccomp

import "golang.org/x/sys/unix"

// arch identifies the system call table that the filters use. Calls of the x32 table have the same identifier, but
// numbers that no filter allows.
const arch = unix.AUDIT_ARCH_X86_64
