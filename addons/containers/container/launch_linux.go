package container

import (
	"bufio"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"runtime"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/sheafgrid/sheaf/addons/containers/image"
)

// Launch is the launcher's main function. It returns an exit code only if it could not execute the program, after
// telling the supervisor why.
func (Runtime) Launch() int {
	status := os.NewFile(3, "status")
	unix.CloseOnExec(3)
	execute, err := Confine(status)
	if err == nil {
		err = execute()
	}
	_, _ = fmt.Fprintf(status, "%s%v", notReady, err)
	return 1
}

// Confine is the first half of Launch, which tests use to probe the isolation from inside. It locks the goroutine to its
// thread, isolates that thread, and reports to the supervisor through status. execute must run on the same goroutine.
func Confine(status io.Writer) (execute func() error, err error) {
	runtime.LockOSThread()
	l, err := newLauncher()
	if err == nil {
		err = l.confine()
	}
	if err != nil {
		return nil, err
	}
	return l.execute, binary.Write(status, binary.LittleEndian, l.ready)
}

// launcher holds the arguments for execve. They are built in advance, because allocation may fail once memory is
// limited.
type launcher struct {
	settings
	ready
	path      *byte
	arguments []*byte
	variables []*byte
	hint      string // the likely reason if an image's command cannot be executed
}

func newLauncher() (l *launcher, err error) {
	l = &launcher{}
	if err := json.Unmarshal([]byte(os.Getenv(settingsVariable)), &l.settings); err != nil {
		return nil, err
	}
	if l.arguments, err = syscall.SlicePtrFromStrings(listOf(argumentVariable)); err != nil {
		return nil, err
	}
	if l.variables, err = syscall.SlicePtrFromStrings(listOf(environmentVariable)); err != nil {
		return nil, err
	}
	l.path, err = syscall.BytePtrFromString(programPath)
	return l, err
}

// execute replaces this process with the program. It limits memory last, because the program's limit may be lower than
// what this process uses.
func (l *launcher) execute() error {
	_, _, errno := unix.RawSyscall6(unix.SYS_PRLIMIT64, 0, unix.RLIMIT_DATA, uintptr(unsafe.Pointer(&l.Memory)), 0, 0, 0)
	if errno == 0 {
		_, _, errno = unix.RawSyscall(unix.SYS_EXECVE, uintptr(unsafe.Pointer(l.path)),
			uintptr(unsafe.Pointer(&l.arguments[0])), uintptr(unsafe.Pointer(&l.variables[0])))
	}
	if l.hint != "" && (errno == unix.ENOENT || errno == unix.ENOEXEC) {
		return fmt.Errorf("%s%s (%w)", badCommand, l.hint, errno)
	}
	return errno
}

// findCommand looks up a command's executable in the image, as a shell would. Its messages become the task's
// standard error, which is compared between hosts and releases, so they must never be reworded.
func (l *launcher) findCommand(name string, variables []string) (err error) {
	for _, path := range image.Candidates(name, variables) {
		if info, err := os.Stat(path); err != nil || info.IsDir() || info.Mode()&0o111 == 0 {
			continue
		}
		l.hint = fmt.Sprintf("%s cannot be executed; is it for this processor, and are its libraries in the image?", path)
		if line := firstLine(path); len(line) > 2 && line[:2] == "#!" {
			l.hint = fmt.Sprintf("%s begins with %.80q; is that interpreter in the image, and do the lines end as on Linux?", path, line)
		}
		l.path, err = syscall.BytePtrFromString(path)
		return err
	}
	return fmt.Errorf("%sthe image has no command %.80q; install it there, or give its whole path", badCommand, name)
}

func firstLine(path string) string {
	f, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer f.Close()
	line, _ := bufio.NewReaderSize(f, 256).ReadSlice('\n')
	return string(line)
}
