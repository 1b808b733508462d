package driver

import (
	"os"

	"golang.org/x/sys/windows"

	"github.com/sheafgrid/sheaf/internal/sandbox/child"
)

// Confine adds to the job object that the parent has put this process in. Call it first. Drivers are made to work at the
// low integrity level, at which browsers run them, but not at the lowest, which tasks have.
func Confine() error { return child.SetIntegrity(child.LowIntegrity) }

// TakeOutput returns standard output, and has drivers print to standard error instead.
func TakeOutput() (*os.File, error) {
	return os.Stdout, windows.SetStdHandle(windows.STD_OUTPUT_HANDLE, windows.Stderr)
}
