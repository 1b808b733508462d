// Package tether starts child processes that end when their parent is killed. Only Linux enforces this.
package tether

import (
	"os/exec"
	"runtime"
)

// Start starts a command, and returns a channel that receives the result of its Wait.
func Start(cmd *exec.Cmd) (<-chan error, error) {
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

// Run starts a command and waits for it.
func Run(cmd *exec.Cmd) error {
	ended, err := Start(cmd)
	if err != nil {
		return err
	}
	return <-ended
}
