package platform

import (
	"os/exec"
	"runtime"
)

// StartTethered starts a command that Linux kills when this process dies. The channel receives the result of its Wait.
func StartTethered(cmd *exec.Cmd) (<-chan error, error) {
	bind(cmd)
	started, ended := make(chan error, 1), make(chan error, 1)
	go func() {
		runtime.LockOSThread() // Linux kills the child when the thread that started it exits
		defer runtime.UnlockOSThread()
		err := cmd.Start()
		started <- err
		if err == nil {
			ended <- cmd.Wait()
		}
	}()
	return ended, <-started
}

// RunTethered starts a command and waits for it.
func RunTethered(cmd *exec.Cmd) error {
	ended, err := StartTethered(cmd)
	if err != nil {
		return err
	}
	return <-ended
}
