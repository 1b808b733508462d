package container

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/sheafgrid/sheaf/addons/containers/locks"
	"github.com/sheafgrid/sheaf/internal/sandbox/child"
	"github.com/sheafgrid/sheaf/task"
)

// The launcher reads these environment variables. Lists are numbered, so the program's name is in SHEAF_ARGUMENT0. They
// are not part of the settings, because Linux limits the size of a variable, and JSON cannot hold arbitrary bytes.
const (
	settingsVariable    = "SHEAF_SETTINGS" // as JSON
	argumentVariable    = "SHEAF_ARGUMENT"
	environmentVariable = "SHEAF_ENVIRONMENT"
)

// settings tell the launcher how to confine the program.
type settings struct {
	Meter     uint16
	Memory    unix.Rlimit
	FileSize  uint64
	CoreCount int
	Workspace bool
	Strict    bool   // see image.Manifest.IsStrict
	Dir       string // the working directory of an image's command; empty for an executable
}

// seedVariable gives a program the task's seed, since the kernel's random bytes cannot be seeded.
const seedVariable = "SHEAF_SEED"

// ready is what the launcher reports just before it executes the program, in little-endian byte order. If the launcher
// fails, before or after that report, it writes notReady and the reason.
type ready struct {
	PID      uint64      // in the host's /proc
	Landlock uint64      // the Landlock version in effect
	Spent    uint64      // the launcher's own CPU time, in nanoseconds
	Held     uint64      // the launcher's own peak memory, in bytes
	Cores    unix.CPUSet // those that an image's programs are pinned to
	Diverted bool        // the supervisor must answer requests for file locks
}

const (
	notReady   = "the program cannot be started: "
	badCommand = "command: " // marks a reason that applies on every machine
)

// program is the supervisor's handle on a running program.
type program struct {
	*Container
	ready
	cmd       *exec.Cmd
	stat      *os.File      // /proc/PID/stat
	pages     *os.File      // /proc/PID/statm
	seen      uint64        // the highest memory use observed, including mapped files
	placement *placement    // only for images
	locks     *locks.Server // only for version 2 of images
}

// start starts the launcher, and waits until it has executed the program.
func (c *Container) start() (*program, error) {
	proc, err := os.OpenRoot("/proc") // unreachable once the launcher has called pivotRoot
	if err != nil {
		return nil, unsupported("%w", err)
	}
	defer proc.Close()
	report, status, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer report.Close()
	cmd, err := c.launcherCommand(status)
	if err != nil {
		return nil, err
	}
	p := &program{Container: c, cmd: cmd}
	if c.image != nil {
		catchSignals() // an image's programs can signal the supervisor
		p.placement = newPlacement(proc)
	}
	if err := exitOnTermination(); err != nil {
		return nil, err
	}
	if c.image.IsVersion2() {
		socket, err := c.expectListener()
		if err != nil {
			return nil, err
		}
		defer socket.Close()
		defer unix.Close(c.fromLauncher)
		cmd.ExtraFiles = append(cmd.ExtraFiles, socket)
		cmd.Env = append(cmd.Env, "GOMAXPROCS=1", kernelLocksVariable+"="+os.Getenv(kernelLocksVariable))
		reserveThreads(supervisorThreads)
	}
	_, _ = os.FindProcess(os.Getpid()) // makes Go probe for pidfd support now, which uses up a PID
	choosePID(c.programPID())
	if err := errors.Join(cmd.Start(), status.Close(), c.relay.handOver()); err != nil {
		return nil, unsupported("starting the program's process: %w", err)
	}
	if cmd.Process.Pid > c.programPID() { // a new thread of this process took the PID
		_ = cmd.Process.Kill()
		return nil, child.ErrNotStarted
	}
	if err := p.awaitReady(report); err != nil {
		return nil, err
	}
	p.stat, err = proc.Open(fmt.Sprintf("%d/stat", p.PID))
	if err == nil {
		p.pages, err = proc.Open(fmt.Sprintf("%d/statm", p.PID))
	}
	if err == nil && p.Diverted {
		p.locks, err = c.lockServer()
	}
	if err != nil {
		return nil, unsupported("monitoring the program: %w", err)
	}
	return p, nil
}

// launcherCommand returns the command for a launcher that reports to status.
func (c *Container) launcherCommand(status *os.File) (cmd *exec.Cmd, err error) {
	if i := slices.IndexFunc(c.Args, func(a string) bool { return strings.ContainsRune(a, 0) }); i >= 0 {
		return nil, fmt.Errorf("%w: argument %d contains a NUL byte, which cannot be passed to a native program", child.ErrBadRequest, i+1)
	}
	s := settings{
		Meter: c.Meter, Memory: unix.Rlimit{Cur: c.Limits.Memory, Max: c.Limits.Memory}, FileSize: c.Limits.Output + c.space.Scratch,
		CoreCount: c.cores(), Workspace: c.Workspace != nil, Strict: c.image.IsStrict(),
	}
	arguments := append([]string{"app"}, c.Args...)
	if c.image != nil {
		arguments = c.Args
		s.FileSize = max(s.FileSize, c.Limits.Memory)
		s.Dir = c.image.Begins()
	}
	encoded, _ := json.Marshal(s) // it has only numbers, booleans and a string
	stdout, err := c.connect(task.OutputStdout)
	if err != nil {
		return nil, err
	}
	stderr, err := c.connect(task.OutputStderr)
	if err != nil {
		return nil, err
	}
	cmd = &exec.Cmd{Path: "/proc/self/exe", Args: os.Args, Stdin: c.stdin, Stdout: stdout, ExtraFiles: []*os.File{status, stderr}}
	cmd.Env = slices.Concat(
		[]string{child.StageVariable + "=" + child.StageLauncher, settingsVariable + "=" + string(encoded)},
		numbered(argumentVariable, arguments), numbered(environmentVariable, c.variables()),
	)
	return cmd, nil
}

// connect returns what the program gets as one of its output streams.
func (c *Container) connect(stream string) (*os.File, error) {
	switch file := c.streams()[stream]; {
	case !c.space.Counts(stream):
		return c.relay.to(&logFile{file: file}, math.MaxInt64-1)
	case c.image != nil:
		return c.relay.to(file, c.Limits.Output)
	default:
		return file, nil
	}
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

// awaitReady reads the launcher's report until the launcher has executed the program or failed.
func (p *program) awaitReady(report io.Reader) error {
	text, err := io.ReadAll(report)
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
	return unsupported("%s%s (%s)", notReady, why, p.cmd.ProcessState)
}

// commandError says why an image's command cannot start on any machine.
type commandError string

func (e commandError) Error() string { return string(e) }
