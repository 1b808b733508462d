package sandbox

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// What the second stage reads in its environment. Lists are numbered: the program's name is argumentVariable0.
const (
	memoryVariable      = "SHEAF_MEMORY"
	fileSizeVariable    = "SHEAF_FILE_SIZE"
	folderVariable      = "SHEAF_FOLDER" // where an image's command begins; empty without an image
	argumentVariable    = "SHEAF_ARGUMENT"
	environmentVariable = "SHEAF_ENVIRONMENT"
)

// ready is what the second stage says just before it becomes the program, each number in eight bytes, the lowest first.
// Where it fails, before or after, notReady comes, and why.
type ready struct {
	PID      uint64 // its number as the machine's /proc has it
	Landlock uint64 // version that stands around it
	Spent    uint64 // processor time that it took itself, in nanoseconds
	Held     uint64 // the most memory that it held itself, in bytes
	Core     uint64 // that an image's programs are pinned to
}

const (
	notReady   = "the program cannot be started: "
	badCommand = "command: " // begins a reason that holds on every machine
)

// nativeProgram is a program that runs.
type nativeProgram struct {
	ready
	cmd   *exec.Cmd
	stat  *os.File // what the system tells of it
	pages *os.File // and of its memory
	most  uint64   // bytes of memory that it may hold, files left out
	seen  uint64   // the most that it held when it was looked at, files included
	core  *core    // of an image's programs
}

// startProgram begins a program in the root that was laid out for it.
func startProgram(r *Request, root *nativeRoot) (*nativeProgram, error) {
	proc, err := os.OpenRoot("/proc") // it is out of sight once the program's root is this process's, too
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNoNative, err)
	}
	defer proc.Close()
	said, say, err := os.Pipe()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrEngine, err)
	}
	defer said.Close()
	cmd, err := root.secondStage(r, say)
	if err != nil {
		return nil, err
	}
	p := &nativeProgram{cmd: cmd}
	if r.image() {
		catchSignals() // its programs may send any
		p.core = newCore(proc)
	}
	chooseNumber(proc)
	if err := errors.Join(cmd.Start(), say.Close(), root.relay.handOver()); err != nil {
		return nil, fmt.Errorf("%w: starting the program's process: %w", ErrNoNative, err)
	}
	if cmd.Process.Pid > nativeNumber { // a thread of this process came between, and keeps the number
		_ = cmd.Process.Kill()
		return nil, errNotBegun
	}
	if err := p.awaitReady(said); err != nil {
		return nil, err
	}
	p.most = r.Limits.Memory + stackLimit + p.Held + heldLater
	p.stat, err = proc.Open(fmt.Sprintf("%d/stat", p.PID))
	if err == nil {
		p.pages, err = proc.Open(fmt.Sprintf("%d/statm", p.PID))
	}
	if err != nil {
		return nil, fmt.Errorf("%w: looking after the program: %w", ErrNoNative, err)
	}
	return p, nil
}

// secondStage is the process that is to become the program.
func (root *nativeRoot) secondStage(r *Request, say *os.File) (cmd *exec.Cmd, err error) {
	if i := slices.IndexFunc(r.Args, func(a string) bool { return strings.ContainsRune(a, 0) }); i >= 0 {
		return nil, badRequest("argument %d has a zero byte, which no native program can be given", i+1)
	}
	seed := nativeSeed + "=" + strconv.FormatUint(r.Seed, 10)
	arguments, environment, fileSize, folder := append([]string{"app"}, r.Args...), []string{seed}, r.Limits.Output, ""
	stdout, stderr := root.stdout, root.stderr
	if m := root.image; m != nil {
		arguments, environment, fileSize, folder = r.Args, m.Variables(seed), max(r.Limits.Output, r.Limits.Memory), m.Begins()
		if stdout, err = root.relay.to(stdout, r.Limits.Output); err == nil {
			stderr, err = root.relay.to(stderr, r.Limits.Output)
		}
		if err != nil {
			return nil, fmt.Errorf("%w: %w", ErrEngine, err)
		}
	}
	cmd = &exec.Cmd{Path: "/proc/self/exe", Args: os.Args, Stdout: stdout, ExtraFiles: []*os.File{say, stderr}}
	if root.stdin != nil {
		cmd.Stdin = root.stdin
	}
	cmd.Env = slices.Concat([]string{
		nativeStage + "=" + stageProgram, folderVariable + "=" + folder,
		memoryVariable + "=" + strconv.FormatUint(r.Limits.Memory, 10), fileSizeVariable + "=" + strconv.FormatUint(fileSize, 10),
	}, numbered(argumentVariable, arguments), numbered(environmentVariable, environment))
	return cmd, nil
}

func numbered(name string, list []string) (variables []string) {
	for i, value := range list {
		variables = append(variables, name+strconv.Itoa(i)+"="+value)
	}
	return variables
}

// listOf reads what numbered wrote.
func listOf(name string) (list []string) {
	for i := 0; ; i++ {
		value, ok := os.LookupEnv(name + strconv.Itoa(i))
		if !ok {
			return list
		}
		list = append(list, value)
	}
}

// awaitReady reads what the second stage says, until it has become the program or failed.
func (p *nativeProgram) awaitReady(said io.Reader) error {
	text, err := io.ReadAll(said)
	n := 0
	if err == nil {
		n, err = binary.Decode(text, binary.LittleEndian, &p.ready)
	}
	if err == nil && n == len(text) && !bytes.HasPrefix(text, []byte(notReady)) {
		return nil
	}
	_ = p.cmd.Wait()
	_, why, _ := strings.Cut(string(text), notReady)
	if why, always := strings.CutPrefix(why, badCommand); always {
		return commandError(why)
	}
	return fmt.Errorf("%w: %s%s (%s)", ErrNoNative, notReady, why, p.cmd.ProcessState)
}

// commandError is why an image's command cannot begin on any machine.
type commandError string

func (e commandError) Error() string { return string(e) }

// nativeNumber is what a native program calls itself: some make random numbers of that.
const nativeNumber = 1000

// chooseNumber gives the next process here that number. Some containers do not allow it: then it is a small one.
func chooseNumber(proc *os.Root) {
	_, _ = os.FindProcess(os.Getpid()) // Go tries with a process what the kernel can do, before it starts its first
	if f, err := proc.OpenFile("sys/kernel/ns_last_pid", os.O_WRONLY, 0); err == nil {
		_, _ = f.WriteString(strconv.Itoa(nativeNumber - 1))
		_ = f.Close()
	}
}

// becomeProgram is the second stage. It returns only where it fails.
func becomeProgram() int {
	say := os.NewFile(3, "say")
	unix.CloseOnExec(3)
	_, _ = fmt.Fprintf(say, "%s%v", notReady, putOnWalls(say))
	return 1
}

// putOnWalls confines this thread and becomes the program on it. It returns only with the reason why it did not.
func putOnWalls(say *os.File) error {
	runtime.LockOSThread()
	start, err := newNativeStart()
	if err != nil {
		return err
	}
	told, err := confineNative(start)
	if err != nil {
		return err
	}
	if err := binary.Write(say, binary.LittleEndian, told); err != nil {
		return err
	}
	if err = start.begin(); start.trouble != "" && (errors.Is(err, unix.ENOENT) || errors.Is(err, unix.ENOEXEC)) {
		return fmt.Errorf("%s%s (%w)", badCommand, start.trouble, err)
	}
	return err
}

// takeStderr gives the program's standard error to this thread alone. Once memory is limited, Go's other threads may
// complain of that until the program replaces them, and their words would become a part of its result.
// It comes after all files were opened: the threads must share those of Go's poller.
func takeStderr() error {
	const given = 4 // behind say
	if err := unix.Unshare(unix.CLONE_FILES); err != nil {
		return err
	}
	return errors.Join(unix.Dup3(given, 2, 0), unix.Close(given))
}

// nativeStart is a program ready to start: behind the walls there may be no memory left to allocate.
type nativeStart struct {
	path      *byte
	arguments []*byte
	variables []*byte
	memory    unix.Rlimit
	fileSize  uint64
	folder    string // where an image's command begins; "": there is no image
	trouble   string // what may be wrong with that command, if it cannot be executed
}

func newNativeStart() (*nativeStart, error) {
	memory, err := strconv.ParseUint(os.Getenv(memoryVariable), 10, 64)
	fileSize, err2 := strconv.ParseUint(os.Getenv(fileSizeVariable), 10, 64)
	if err = errors.Join(err, err2); err != nil {
		return nil, err
	}
	s := &nativeStart{memory: unix.Rlimit{Cur: memory, Max: memory}, fileSize: fileSize, folder: os.Getenv(folderVariable)}
	if s.arguments, err = syscall.SlicePtrFromStrings(listOf(argumentVariable)); err != nil {
		return nil, err
	}
	if s.variables, err = syscall.SlicePtrFromStrings(listOf(environmentVariable)); err != nil {
		return nil, err
	}
	s.path, err = syscall.BytePtrFromString(programPath)
	return s, err
}

// begin becomes the program. Memory is limited last: the program may have less than this process holds.
func (s *nativeStart) begin() error {
	_, _, errno := unix.RawSyscall6(unix.SYS_PRLIMIT64, 0, unix.RLIMIT_DATA, uintptr(unsafe.Pointer(&s.memory)), 0, 0, 0)
	if errno == 0 {
		_, _, errno = unix.RawSyscall(unix.SYS_EXECVE, uintptr(unsafe.Pointer(s.path)),
			uintptr(unsafe.Pointer(&s.arguments[0])), uintptr(unsafe.Pointer(&s.variables[0])))
	}
	return errno
}
