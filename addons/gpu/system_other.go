//go:build !linux

package gpu

import (
	"os"
	"os/exec"
)

func prepare(*exec.Cmd) {}

func lowerPriority(*os.Process) {}

func newMemory() (*os.File, error) { return nil, ErrSystem }

// MapMemory maps the file of a Loan, of which this system has none.
func MapMemory(*os.File) ([]byte, error) { return nil, ErrSystem }

func unmapMemory([]byte) {}
