package publisher

import "syscall"

// adviseHugePages speeds up filling a large buffer: its page faults would be a sixth of the start of a Python task.
func adviseHugePages(b []byte) { _ = syscall.Madvise(b, syscall.MADV_HUGEPAGE) }
