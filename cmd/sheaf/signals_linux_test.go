package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/lab/freeport"
	"github.com/sheafgrid/sheaf/lab/processes"
)

// TestReaderEnds: who reads what a command says ends, as log collectors do, and log rotation sends
// SIGHUP. Who works for others goes on until it is told to end; who only tells something ends.
func TestReaderEnds(t *testing.T) {
	t.Parallel()
	program := asProgram(t)
	ports, err := freeport.Loopback(3)
	if err != nil {
		t.Fatal(err)
	}
	url, dir := fmt.Sprintf("http://127.0.0.1:%d", ports[0]), t.TempDir()
	var running []*exec.Cmd
	for _, c := range []struct {
		args  string
		until string // what it says once it runs
	}{
		{fmt.Sprintf("coordinator --data n1 --listen 127.0.0.1:%d --raft 127.0.0.1:%d --bootstrap", ports[0], ports[1]), "this node is now the leader"},
		{"client run --data v --account v.key --allow all --page off --join " + url, "Enrolled"},
		{fmt.Sprintf("mirror --data m --region DE --listen 127.0.0.1:%d --of %s", ports[2], url), "Mirror of"},
	} {
		read, write, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		cmd := exec.Command(program, strings.Fields(c.args)...)
		cmd.Dir, cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = dir, write, write, &syscall.SysProcAttr{Setsid: true}
		startProgram(t, cmd, write)
		readUntil(t, read, c.until)
		if err := errors.Join(read.Close(), cmd.Process.Signal(syscall.SIGHUP)); err != nil {
			t.Fatal(err)
		}
		running = append(running, cmd)
	}
	for i := range running { // each says something when it ends, the coordinator last
		cmd := running[len(running)-1-i]
		if err := cmd.Process.Signal(syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
		if err := cmd.Wait(); err != nil {
			t.Errorf("%s: %v", cmd.Args[1], err)
		}
	}

	read, write, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(program, "version")
	cmd.Stdout = write
	var said strings.Builder
	cmd.Stderr = &said
	if err := read.Close(); err != nil {
		t.Fatal(err)
	}
	startProgram(t, cmd, write)
	_ = cmd.Wait() // it is a signal that ends it
	if status, ok := cmd.ProcessState.Sys().(syscall.WaitStatus); !ok || status.Signal() != syscall.SIGPIPE || said.Len() > 0 {
		t.Errorf("a short command ended with %v and said %q", cmd.ProcessState, &said)
	}
}

// TestTerminalCloses: a client ends in good order with the terminal in which it was started, but not
// with nohup.
func TestTerminalCloses(t *testing.T) {
	t.Parallel()
	program := asProgram(t)
	signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP) // what tests ignore, under nohup, their programs would, too
	for _, c := range []struct {
		name string
		args []string
		ends bool
	}{
		{"as usual", []string{program}, true},
		{"with nohup", []string{"nohup", program}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			ports, err := freeport.Loopback(2)
			if err != nil {
				t.Fatal(err)
			}
			terminal, inside := openTerminal(t)
			read, write, err := os.Pipe()
			if err != nil {
				t.Fatal(err)
			}
			defer read.Close()
			args := append(c.args[1:], "coordinator", "--data", filepath.Join(t.TempDir(), "n1"), "--bootstrap",
				"--listen", fmt.Sprintf("127.0.0.1:%d", ports[0]), "--raft", fmt.Sprintf("127.0.0.1:%d", ports[1]))
			cmd := exec.Command(c.args[0], args...)
			cmd.Stdin, cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = inside, write, write, &syscall.SysProcAttr{Setsid: true, Setctty: true}
			startProgram(t, cmd, write)
			readUntil(t, read, "this node is now the leader")
			if err := errors.Join(inside.Close(), terminal.Close()); err != nil {
				t.Fatal(err)
			}
			if !c.ends {
				if err := cmd.Process.Signal(syscall.SIGHUP); err != nil {
					t.Fatal(err)
				}
				if err := cmd.Process.Signal(syscall.SIGTERM); err != nil {
					t.Fatal(err)
				}
			}
			if err := cmd.Wait(); err != nil {
				t.Error(err)
			}
		})
	}
}

// asProgram is a copy of this test that is the program itself, see TestMain.
func asProgram(t *testing.T) string {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "sheaf")
	if err := processes.CopyProgram(path, self); err != nil {
		t.Fatal(err)
	}
	return path
}

// startProgram starts a process that holds the end of a pipe, and ends it with the test.
func startProgram(t *testing.T, cmd *exec.Cmd, end *os.File) {
	t.Helper()
	if err := errors.Join(cmd.Start(), end.Close()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Process.Kill() }) // it should have ended
}

func readUntil(t *testing.T, r io.Reader, text string) {
	t.Helper()
	lines := bufio.NewScanner(r)
	for lines.Scan() {
		if strings.Contains(lines.Text(), text) {
			return
		}
	}
	t.Fatalf("it ended, and never said %q", text)
}

// openTerminal makes a terminal: the end that a window has, and the one that programs have.
func openTerminal(t *testing.T) (window, inside *os.File) {
	t.Helper()
	window, err := os.OpenFile("/dev/ptmx", os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		t.Skip("no terminals here:", err)
	}
	number, err := unix.IoctlGetInt(int(window.Fd()), unix.TIOCGPTN)
	if err == nil {
		err = unix.IoctlSetPointerInt(int(window.Fd()), unix.TIOCSPTLCK, 0)
	}
	if err == nil {
		inside, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|syscall.O_NOCTTY, 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	return window, inside
}

// Stopping a service signals all of its processes. A task that died of that would count as a crash.
func TestSandboxLeavesSignalsToItsParent(t *testing.T) {
	command, commandErr := sandbox.ChildCommand()
	read, write, err := os.Pipe()
	if err := errors.Join(err, commandErr); err != nil {
		t.Fatal(err)
	}
	defer write.Close()
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Stdin = read
	startProgram(t, cmd, read)
	unread, err := write.Write([]byte{0}) // the start of a request
	for deadline := time.Now().Add(time.Minute); err == nil && unread > 0 && time.Now().Before(deadline); time.Sleep(time.Millisecond) {
		unread, err = unix.IoctlGetInt(int(write.Fd()), unix.TIOCINQ)
	}
	if err := errors.Join(err, cmd.Process.Signal(syscall.SIGTERM), write.Close()); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Wait(); !cmd.ProcessState.Exited() {
		t.Errorf("the sandbox was ended by the signal: %v", err)
	}
}
