package supervise

import (
	"syscall"

	"golang.org/x/sys/windows"
)

// background gives a process its own console without a window. Its children inherit that console, so they open no
// windows either.
func background() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{CreationFlags: windows.CREATE_NO_WINDOW}
}

// detached returns the ways to start a supervisor, best first. An SSH session, an editor or a browser may keep this
// process in a job that ends with it. Windows refuses the first way if that job lets no process leave.
func detached() []*syscall.SysProcAttr {
	return []*syscall.SysProcAttr{{CreationFlags: windows.CREATE_NO_WINDOW | windows.CREATE_BREAKAWAY_FROM_JOB}, background()}
}

// reserveStdin hides the standard input from DLLs. One that inspected it while loading would wait for our pending read.
func reserveStdin() { _ = windows.SetStdHandle(windows.STD_INPUT_HANDLE, 0) }
