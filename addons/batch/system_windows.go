package batch

import (
	"io/fs"
	"os"
	"syscall"
)

// StopSignals are the signals with which batch systems end a job.
var StopSignals = []os.Signal{os.Interrupt, syscall.SIGTERM}

// isMine is always true, since each Windows user has a separate temporary directory.
func isMine(fs.FileInfo) bool { return true }
