//go:build unix

package batch

import (
	"io/fs"
	"os"
	"syscall"
)

// stopSignals are the signals with which batch systems end a job, or warn that they are about to.
var stopSignals = []os.Signal{os.Interrupt, syscall.SIGTERM, syscall.SIGUSR1, syscall.SIGUSR2, syscall.SIGXCPU}

func isMine(info fs.FileInfo) bool {
	stat, ok := info.Sys().(*syscall.Stat_t)
	return ok && int(stat.Uid) == os.Geteuid()
}
