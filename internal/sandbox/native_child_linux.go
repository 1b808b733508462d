package sandbox

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/sheafgrid/sheaf/task"
)

// The stages of a native program's child. The first is ChildMain: it lays out the files, watches the program and
// reports. The second, the same binary again, puts up the walls and becomes the program.
const (
	stageChild   = "child"
	stageProgram = "program"
)

// nativeMain is ChildMain for native programs.
func nativeMain(stdin io.Reader, stdout io.Writer) (code int, native bool) {
	switch os.Getenv(nativeStage) {
	case stageChild:
		replies := &replies{w: stdout}
		return replies.end(serveNative(stdin, replies)), true
	case stageProgram:
		return becomeProgram(), true
	}
	return 0, false
}

// serveNative answers one request for a native program.
func serveNative(stdin io.Reader, replies *replies) error {
	runtime.GOMAXPROCS(2)
	if err := standApart(); err != nil {
		return err
	}
	var buffer []byte
	kind, payload, err := readFrame(stdin, &buffer)
	if err != nil || kind != frameRequest {
		return fmt.Errorf("%w: no request came: frame %q, %w", ErrEngine, byte(kind), err)
	}
	r, _, moduleSize, err := decodeRequest(payload)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrBadRequest, err)
	}
	pieces := newSupply(replies)
	root, err := layOut(&r, moduleSize, stdin, pieces)
	if err != nil {
		return err
	}
	end, err := root.run(&r, replies)
	if err != nil {
		return err
	}
	o, err := root.collect(end, r.Limits)
	if err != nil {
		return err
	}
	if err := replies.send(frameOutcome, encodeOutcome(&o)); err != nil {
		return err
	}
	contents := contentWriter{replies, newFrame(int(maxFrame[frameContent]))}
	return root.sendTo(contents, o.Outputs)
}

// run starts the program, confines this process, and waits for the end.
func (root *nativeRoot) run(r *Request, replies *replies) (nativeEnd, error) {
	p, err := startProgram(r, root)
	if _, ends := errors.AsType[commandError](err); ends { // a result, as a shell's would be: the job must not wait for others
		_, err = fmt.Fprintln(root.stderr, "sheaf:", err)
		return nativeEnd{exit: highestExit}, err
	}
	if err != nil {
		return nativeEnd{}, err
	}
	watch, rules := p.watch, keeperRules(p.cmd.Process.Pid)
	if r.image() {
		watch, rules = (&family{nativeProgram: p, root: root}).watch, append(familyKeeperRules(), rules...)
	}
	if err := filterCalls(assemble(rules, callUnknown)); err != nil {
		return nativeEnd{}, fmt.Errorf("%w: %w", ErrNoNative, err)
	}
	if err := replies.send(frameWalls, encodeWalls(walls{landlock: int(p.Landlock)})); err != nil {
		return nativeEnd{}, err
	}
	life := &heartbeat{replies: replies}
	life.beat()
	go life.run()
	return watch(r.Limits, life)
}

// standApart is what comes before a native program's child reads its request.
func standApart() error {
	if err := takeUser(); err != nil {
		return fmt.Errorf("%w: %w", ErrNoNative, err)
	}
	if err := dropFiles(); err != nil {
		return fmt.Errorf("%w: %w", ErrEngine, err)
	}
	goFirst()
	stepBack()
	return nil
}

// userVariable tells a child of root's which user of its namespace to become.
const userVariable = "SHEAF_USER"

// takeUser makes this process the user of the namespaces that it was born into, and has it end with its parent.
func takeUser() error {
	if id, err := strconv.Atoi(os.Getenv(userVariable)); err == nil {
		if err := become(id); err != nil {
			return fmt.Errorf("becoming nobody: %w", err)
		}
	}
	return endWithParent()
}

// highestExit is the last of the exits that are a program's own.
const highestExit = 63

// exitOfNative is how a program ended, and false where something else on this machine killed it.
func exitOfNative(s syscall.WaitStatus) (task.Exit, bool) {
	if s.Exited() {
		if e := task.Exit(s.ExitStatus()); e <= highestExit {
			return e, true
		}
		return task.ExitBadCode, true
	}
	switch s.Signal() {
	case unix.SIGKILL:
		return 0, false
	case unix.SIGSEGV, unix.SIGBUS:
		return task.ExitMemoryBounds, true
	case unix.SIGFPE:
		return task.ExitDivideByZero, true
	case unix.SIGXFSZ:
		return task.ExitOutputLimit, true
	}
	return task.ExitUnreachable, true // abort, most often
}

// apart are the namespaces of a native program: no network, no other process, mounts that nobody else sees.
const apart = unix.CLONE_NEWUSER | unix.CLONE_NEWNS | unix.CLONE_NEWPID | unix.CLONE_NEWNET | unix.CLONE_NEWIPC |
	unix.CLONE_NEWUTS | unix.CLONE_NEWCGROUP

// bearNative has a child born with powers in its own namespaces, where it may lay out files. To the machine it is the
// user who started it, or nobody instead of root. Inside it is root; with an image nobody, since programs such as tar
// expect more of root than they would get.
func bearNative(cmd *exec.Cmd, image string) {
	a, inside := cmd.SysProcAttr, 0
	a.Cloneflags |= apart
	if image != "" {
		cmd.Dir, inside = image, nobody
	}
	// Whoever is not root there as he begins would lose them.
	a.AmbientCaps = []uintptr{
		unix.CAP_SETUID, unix.CAP_SETGID, unix.CAP_SYS_ADMIN, unix.CAP_SETPCAP, unix.CAP_DAC_OVERRIDE, unix.CAP_SYS_CHROOT, unix.CAP_SYS_PTRACE,
	}
	user, group := os.Geteuid(), os.Getegid()
	if user == 0 {
		user, group = nobody, nobody
		a.GidMappingsEnableSetgroups = true
		cmd.Env = append(cmd.Env, userVariable+"="+strconv.Itoa(inside))
	}
	a.UidMappings = []syscall.SysProcIDMap{{ContainerID: inside, HostID: user, Size: 1}}
	a.GidMappings = []syscall.SysProcIDMap{{ContainerID: inside, HostID: group, Size: 1}}
	cmd.Env = append(cmd.Env, nativeStage+"="+stageChild)
}

// noNamespaces says what to do where the system gives no user namespaces, or none with any power.
const noNamespaces = "it needs user namespaces, which this system does not allow. On Ubuntu, install Sheaf's package or its " +
	"AppArmor profile; docs/use/containers.md has the steps for each system"

// nativeTrouble explains why a child could not be born so.
func nativeTrouble(err error) error {
	for _, e := range []error{unix.EPERM, unix.EACCES, unix.ENOSPC, unix.EUSERS, unix.EINVAL, unix.ENOSYS} {
		if errors.Is(err, e) {
			return fmt.Errorf("%w: %s (%w)", ErrNoNative, noNamespaces, e)
		}
	}
	return err
}
