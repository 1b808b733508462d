package gpu

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"

	"golang.org/x/sys/unix"
)

// prepare keeps a terminal's signals from the helper, and ends it with the thread that started it.
func prepare(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}

// lowerPriority lets the rest of the machine go first. The client then does not take the helper for another program.
func lowerPriority(p *os.Process) { _ = unix.Setpriority(unix.PRIO_PGRP, p.Pid, 19) }

// newMemory makes a file to share. It is sealed: if one side could shrink it, the other would crash. Its pages come as
// they are touched.
func newMemory() (*os.File, error) {
	fd, err := unix.MemfdCreate("sheaf-gpu", unix.MFD_CLOEXEC|unix.MFD_ALLOW_SEALING)
	if err != nil {
		return nil, fmt.Errorf("creating shared memory: %w", err)
	}
	f := os.NewFile(uintptr(fd), "sheaf-gpu")
	if err = f.Truncate(MemorySize); err == nil {
		_, err = unix.FcntlInt(uintptr(fd), unix.F_ADD_SEALS, unix.F_SEAL_SHRINK|unix.F_SEAL_GROW|unix.F_SEAL_SEAL)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("creating shared memory: %w", err), f.Close())
	}
	return f, nil
}

// MapMemory maps the file of a Loan. The file may be closed afterwards.
func MapMemory(f *os.File) ([]byte, error) {
	if info, err := f.Stat(); err != nil || info.Size() != MemorySize {
		return nil, fmt.Errorf("file descriptor %d is not a shared memory region of %d bytes", f.Fd(), MemorySize)
	}
	memory, err := unix.Mmap(int(f.Fd()), 0, MemorySize, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		return nil, fmt.Errorf("mapping shared memory: %w", err)
	}
	return memory, nil
}

func unmapMemory(memory []byte) { _ = unix.Munmap(memory) } // it was mapped
