//go:build unix

package supervise

import "syscall"

// background keeps a process running when the terminal closes.
func background() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setsid: true} }

func detached() []*syscall.SysProcAttr { return []*syscall.SysProcAttr{background()} }

func reserveStdin() {}
