package cpython

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
)

// terminateTree sends SIGTERM to a process and all its descendants. Each process is paused while its children are
// terminated, so that it cannot start new ones.
//
// Giving the build its own process group would be simpler, but then neither the script nor sudo could read from the
// terminal, and Ctrl-Z would not reach the compilers.
func terminateTree(p *os.Process) error {
	if err := p.Signal(syscall.SIGSTOP); err != nil {
		return err
	}
	defer p.Signal(syscall.SIGCONT)
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", p.Pid))
	for _, path := range threads {
		children, _ := os.ReadFile(path) // the thread may have exited
		for field := range strings.FieldsSeq(string(children)) {
			if pid, err := strconv.Atoi(field); err == nil {
				child, _ := os.FindProcess(pid) // never fails on Linux
				_ = terminateTree(child)        // the child may have exited, or belong to root
			}
		}
	}
	return p.Signal(syscall.SIGTERM)
}
