package batch

import (
	"io/fs"
	"os"
	"syscall"
)

// stopSignals are the signals with which batch systems end a job.
var stopSignals = []os.Signal{os.Interrupt, syscall.SIGTERM}

// isMine is always true, since each Windows user has a separate temporary directory.
func isMine(fs.FileInfo) bool { return true }
