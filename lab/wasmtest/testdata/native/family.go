package main

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"syscall"
	"time"
)

// family does what only the programs of an image can.
func family(what string, n int) {
	switch what {
	case "several": // N WHAT...
		for _, child := range start(n, os.Args[3:]...) {
			_ = child.Wait()
		}
	case "leave":
		start(n, os.Args[3:]...)
	case "careless": // the kernel forgets the time of these children
		signal.Ignore(syscall.SIGCHLD)
		for {
			_ = start(1, "spin", fmt.Sprint(n))[0].Wait()
		}
	case "spin":
		for end := time.Now().Add(time.Duration(n) * time.Millisecond); time.Now().Before(end); {
		}
	case "keep":
		hold(n)
		time.Sleep(time.Hour)
	case "headless": // a process whose first thread has ended says nothing of its memory
		go func() { seal(n); time.Sleep(time.Hour) }()
		_, _, _ = syscall.Syscall(syscall.SYS_EXIT, 0, 0, 0)
	case "sockets":
		for range n {
			_, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
			check(err)
		}
		time.Sleep(time.Hour)
	case "talk":
		l, err := net.Listen("unix", "/tmp/socket")
		check(err)
		to, err := net.Dial("unix", "/tmp/socket")
		check(err)
		from, err := l.Accept()
		check(err)
		_, err = fmt.Fprintln(to, "heard")
		check(errors.Join(err, to.Close()))
		_, err = io.Copy(os.Stdout, from)
		check(err)
	case "pester":
		for s := range 64 {
			_ = syscall.Kill(1, syscall.Signal(s))
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// The main function stays on the first thread.
func init() { runtime.LockOSThread() }

// start starts so many copies of this program, each in a session of its own if it can.
func start(n int, args ...string) (children []*exec.Cmd) {
	for range n {
		child := exec.Command("/proc/self/exe", args...)
		child.Args[0], child.SysProcAttr = "app", &syscall.SysProcAttr{Setsid: true}
		check(child.Start())
		children = append(children, child)
	}
	return children
}
