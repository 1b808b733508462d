//go:build !linux

package sandbox

import (
	"io"
	"os"
	"os/exec"
)

// lowerPriority leaves that to the child.
func lowerPriority(*os.Process) {}

// hasSpace: nobody limits address space here.
func hasSpace(uint64) bool { return true }

// bearNative does nothing: checkPlatform lets no native program get so far.
func bearNative(*exec.Cmd, string) {}

// nativeTrouble is err.
func nativeTrouble(err error) error { return err }

// nativeMain tells that the child is for no native program.
func nativeMain(io.Reader, io.Writer) (code int, native bool) { return 0, false }

// Group is a control group of Linux. Here there is none.
type Group struct{}

// OwnGroup returns nil: only Linux has control groups.
func OwnGroup() (*Group, error) { return nil, nil }

func (*Group) part(map[string]string) (enter func(*exec.Cmd), leave func(), err error) {
	return func(*exec.Cmd) {}, func() {}, nil
}

func (*Group) partLimits(uint64) map[string]string { return nil }
