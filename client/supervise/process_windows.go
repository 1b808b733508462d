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

// reserveStdin hides the standard input from DLLs. One that inspected it while loading would wait for our pending read.
func reserveStdin() { _ = windows.SetStdHandle(windows.STD_INPUT_HANDLE, 0) }
