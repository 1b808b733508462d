package processes

import (
	"os"
	"os/exec"
)

// Cleanup arranges for a shell script to run when the returned function is called, or else when this program ends, even
// by a panic or SIGKILL. The script finds arg in $0, and prints its errors to standard error.
func Cleanup(script, arg string) (run func() error, err error) {
	// The kernel closes the pipe when this program ends. Signals to the whole process tree must not stop the script.
	cmd := exec.Command("sh", "-c", `trap '' HUP INT TERM; read -r _; `+script, arg)
	cmd.Stderr = os.Stderr
	Detach(cmd)
	pipe, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	return func() error {
		_ = pipe.Close() // nothing was written
		return cmd.Wait()
	}, nil
}
