//go:build unix

package boincapp

import (
	"errors"
	"fmt"
	"os"
	"syscall"
)

const memoryFile = "boinc_mmap_file"

// mapMemory maps the file that the client has made in the slot.
func mapMemory(s *slot) (memory []byte, unmap func() error, err error) {
	f, err := os.OpenFile(s.path(memoryFile), os.O_RDWR, 0)
	if err != nil {
		return nil, nil, err
	}
	defer f.Close()
	if info, err := f.Stat(); err != nil || info.Size() < memorySize {
		return nil, nil, errors.Join(fmt.Errorf("%s is smaller than %d bytes", memoryFile, memorySize), err)
	}
	memory, err = syscall.Mmap(int(f.Fd()), 0, memorySize, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED)
	return memory, func() error { return syscall.Munmap(memory) }, err
}

// watchProcess returns what tells whether a process has ended. A parent has as soon as its child is another's, even
// if nobody has waited for it yet.
func watchProcess(pid int) (gone func() bool) {
	if os.Getppid() == pid {
		return func() bool { return os.Getppid() != pid }
	}
	return func() bool { return errors.Is(syscall.Kill(pid, 0), syscall.ESRCH) }
}
