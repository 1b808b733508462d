package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
)

// interrupt presses Ctrl-C in the newest background command that has the given argument. Windows cannot send Ctrl-C to
// a single process, so there the command watches for a file.
func interrupt(ts *testscript.TestScript, _ bool, args []string) {
	for _, cmd := range slices.Backward(ts.BackgroundCmds()) {
		if !slices.Contains(cmd.Args, args[0]) {
			continue
		}
		if runtime.GOOS == "windows" {
			ts.Check(os.WriteFile(interruptFile(ts.Getenv("WORK"), cmd.Process.Pid), nil, 0o600))
		} else {
			ts.Check(cmd.Process.Signal(os.Interrupt))
		}
		return
	}
	ts.Fatalf("no background command has the argument %q", args[0])
}

func interruptFile(dir string, pid int) string {
	return filepath.Join(dir, fmt.Sprintf(".interrupt-%d", pid))
}

// watchForInterrupt is the command's side of interrupt.
func watchForInterrupt(stop context.CancelFunc) {
	if runtime.GOOS != "windows" {
		return
	}
	for os.Remove(interruptFile(os.Getenv("WORK"), os.Getpid())) != nil {
		time.Sleep(100 * time.Millisecond)
	}
	stop()
}
