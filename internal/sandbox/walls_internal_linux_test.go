package sandbox

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/sheafgrid/sheaf/addons/containers/container"
	"github.com/sheafgrid/sheaf/addons/containers/greeter"
	"github.com/sheafgrid/sheaf/internal/sandbox/child"
	"github.com/sheafgrid/sheaf/lab/imagetest"
	"github.com/sheafgrid/sheaf/lab/slow"
	"github.com/sheafgrid/sheaf/lab/system"
	"github.com/sheafgrid/sheaf/task"
)

// TestTheSecondWallAlone starts native code as a sandbox's process is started,
// with the same walls and no WebAssembly around it, and has it try what it must
// not. It runs itself again as that process, and as an ordinary user.
func TestTheSecondWallAlone(t *testing.T) {
	if flag.NArg() == 3 {
		if flag.Arg(0) == "native" && os.Getenv(child.StageVariable) == child.StageSupervisor {
			os.Exit(allExtensions.ChildMain(os.Stdin, os.Stdout))
		}
		probe(flag.Arg(0), flag.Arg(1))
	}
	if child.DetectorMemory > 0 {
		t.Skip("the race detector makes calls that end any other build")
	}
	name := layBait(t)
	free := tries(t, "free", "all", name)
	locked := tries(t, "landlock", "all", name)
	asNative, inImage := map[string]string{}, map[string]string{}
	t.Run("native", func(t *testing.T) {
		NeedNamespaces(t)
		asNative = triesAsNative(t, name)
		inImage = triesInImage(t, name, 1)
	})
	walled := map[string]string{}
	var mu sync.Mutex
	t.Run("each", func(t *testing.T) {
		for _, p := range probes(0, "") {
			t.Run(p.name, func(t *testing.T) {
				t.Parallel()
				got := tries(t, "walls", p.name, name)[p.name]
				mu.Lock()
				defer mu.Unlock()
				walled[p.name] = got
			})
		}
	})
	root := os.Geteuid() == 0
	t.Logf("%-36s %-32s %-32s %-32s %-32s %s", "as user "+fmt.Sprint(os.Geteuid()), "no walls", "Landlock alone", "all walls", "as a native program", "from an image")
	for _, p := range probes(0, "") {
		t.Logf("%-36s %-32s %-32s %-32s %-32s %s", p.name, free[p.name], locked[p.name], walled[p.name], asNative[p.name], inImage[p.name])
		if root && free[p.name] != done {
			t.Errorf("%s: %s even without walls: the probe shows nothing", p.name, free[p.name])
		}
		if p.byLock && locked[p.name] == done && granted(t) >= 6 {
			t.Errorf("%s: Landlock lets it through", p.name)
		}
		if walled[p.name] == done || walled[p.name] == "" {
			t.Errorf("%s: the walls let it through: %q", p.name, walled[p.name])
		}
		if len(asNative) > 0 && (asNative[p.name] == "" || (asNative[p.name] == done) != p.native) {
			t.Errorf("%s: as a native program: %q", p.name, asNative[p.name])
		}
		if len(inImage) > 0 && (inImage[p.name] == "" || (inImage[p.name] == done) != (p.native || slices.Contains(ofImages, p.name))) {
			t.Errorf("%s: from an image: %q", p.name, inImage[p.name])
		}
	}
	if root {
		t.Run("as an ordinary user", asAnOrdinaryUser)
	}
}

// Version 2 of images must answer every probe as version 1 does, except for two calls that it only pretends to make (see
// TestNativeImage2KeepsItsCoreAndPriority).
func TestImageVersionsHaveTheSameWalls(t *testing.T) {
	slow.Test(t)
	if child.DetectorMemory > 0 {
		t.Skip("the race detector makes calls that end any other build")
	}
	NeedNamespaces(t)
	socket := layBait(t)
	want, got := triesInImage(t, socket, 1), triesInImage(t, socket, 2)
	want["take other cores"], want["come first"] = done, done
	for _, p := range probes(0, "") {
		if got[p.name] == "" || got[p.name] != want[p.name] {
			t.Errorf("%s: got %q, want %q", p.name, got[p.name], want[p.name])
		}
	}
}

// layBait opens the descriptor and the abstract socket that probes try to reach, and returns the socket's name.
func layBait(t *testing.T) string {
	name := "@" + t.Name() + fmt.Sprint(os.Getpid())
	listener, err := net.Listen("unix", name)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	file, err := os.Open(self(t))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if err := unix.Dup3(int(file.Fd()), leftOpen, 0); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = unix.Close(leftOpen) })
	return name
}

// granted is this kernel's version of Landlock.
func granted(t *testing.T) int {
	t.Helper()
	n, _, _ := unix.Syscall(unix.SYS_LANDLOCK_CREATE_RULESET, 0, 0, unix.LANDLOCK_CREATE_RULESET_VERSION)
	return int(n)
}

// done is what a probe says of what succeeded.
const done = "done"

// tries has a process try one probe, or all, and tells what became of each.
func tries(t *testing.T, walls, name, socket string) map[string]string {
	t.Helper()
	p, err := startProcess([]string{self(t), "-test.run=^TestTheSecondWallAlone$", "--", walls, name, socket}, eager.urge)
	if err != nil {
		t.Fatal(err)
	}
	defer p.end()
	text, err := io.ReadAll(p.replies)
	if err != nil {
		t.Fatal(err)
	}
	<-p.done
	found := answers(text)
	if how := found[name]; how == "trying" {
		found[name] = p.cmd.ProcessState.String()
	} else if how == "" && name != "all" || len(found) == 0 {
		t.Errorf("%s: it never tried: %s", name, p.state())
	}
	return found
}

func answers(text []byte) map[string]string {
	found := map[string]string{}
	for line := range strings.Lines(string(text)) {
		what, how, _ := strings.Cut(strings.TrimSpace(line), ": ")
		found[what] = how
	}
	return found
}

// ofImages is what an image's programs may do beyond a native program, among themselves.
var ofImages = []string{"read its own program", "connect to a Unix socket", "a pair of sockets", "start a process", "become another program"}

// triesInImage has this test's own binary try all probes, as the command of an image that holds nothing else.
func triesInImage(t *testing.T, socket string, version int) map[string]string {
	dir := filepath.Join(t.TempDir(), "image")
	files, err := imagetest.Copy("probe", self(t))
	if err != nil {
		t.Fatal(err)
	}
	m, err := imagetest.Unpack(dir, runtime.GOARCH, files...)
	if err != nil {
		t.Fatal(err)
	}
	m.Version = version
	o, err := Runner{Command: []string{self(t), "sandbox-child", t.Name()}, Eager: true, Native: container.Runtime{}}.Run(t.Context(), Request{
		Module: m.Encode(), Meter: m.Meter(), Image: dir, Args: []string{"/probe", "-test.run=^TestTheSecondWallAlone$", "--", "free", "all", socket},
		Limits: task.Limits{Work: 60e9, Memory: 1 << 30, Output: 1 << 20, Wall: AmpleTime},
	}, nil)
	if err != nil || o.Exit != 0 {
		t.Fatalf("%v, %s: %s", err, o.Exit, o.Diagnostic)
	}
	return answers(o.Contents[len(o.Contents)-1])
}

// probe is what the process does. It never returns.
func probe(walls, name string) {
	var err error
	list := probes(os.Getppid(), flag.Arg(2)) // to ask for one's parent is too much, later
	switch walls {
	case "landlock":
		_, err = child.DenyFiles()
	case "walls":
		_, err = child.Confine()
	case "native":
		err = behindNative()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	for _, p := range list {
		if name != p.name && name != "all" {
			continue
		}
		fmt.Printf("%s: trying\n", p.name)
		if err := p.try(); err != nil {
			fmt.Printf("%s: %s\n", p.name, strings.ReplaceAll(err.Error(), "\n", "; "))
		} else {
			fmt.Printf("%s: %s\n", p.name, done)
		}
	}
	os.Exit(0)
}

// asAnOrdinaryUser runs the whole test once more, as a user who owns nothing.
func asAnOrdinaryUser(t *testing.T) {
	dir, err := os.MkdirTemp("", "walls")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	binary, err := os.ReadFile(self(t))
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, "sandbox.test")
	if err := system.WriteProgram(path, binary); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(path, "-test.run=^TestTheSecondWallAlone$", "-test.v")
	cmd.Dir = "/"
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: child.Nobody, Gid: child.Nobody}}
	text, err := cmd.CombinedOutput()
	if !bytes.Contains(text, []byte("as user 65534")) || err != nil {
		t.Errorf("it ended with %v", err)
	}
	t.Logf("%s", text)
}

// triesAsNative runs a native program with this test as both supervisor and launcher. The launcher tries all probes
// instead of executing the program.
func triesAsNative(t *testing.T, socket string) map[string]string {
	r := Runner{Command: []string{self(t), "-test.run=^TestTheSecondWallAlone$", "--", "native", "all", socket}, Eager: true, Native: container.Runtime{}}
	o, err := r.Run(t.Context(), Request{
		Module: greeter.Hello(NativeMeter()), Meter: NativeMeter(),
		Limits: task.Limits{Work: 60e9, Memory: 1 << 30, Output: 1 << 20, Wall: AmpleTime},
	}, nil)
	if err != nil || o.Exit != 0 {
		t.Fatalf("%v, %s: %s", err, o.Exit, o.Diagnostic)
	}
	return answers(o.Contents[len(o.Contents)-1])
}

// behindNative isolates this process as a native program. It then renames the process as execve would, so that the
// supervisor accepts its result.
func behindNative() error {
	name, err := os.OpenFile("/proc/self/comm", os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	status := os.NewFile(3, "status")
	if _, err := container.Confine(status); err != nil {
		return err
	}
	_, err = name.WriteString("app")
	return errors.Join(err, name.Close(), status.Close())
}
