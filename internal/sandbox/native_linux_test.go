package sandbox_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/addons/containers"
	"github.com/sheafgrid/sheaf/addons/containers/container"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/sandbox/native"
	"github.com/sheafgrid/sheaf/lab/slow"
	"github.com/sheafgrid/sheaf/lab/system"
	"github.com/sheafgrid/sheaf/task"
)

// nativeGuest builds the program that tests run without WebAssembly.
var nativeGuest = sync.OnceValues(func() ([]byte, error) {
	if path := os.Getenv("SHEAF_TEST_GUEST"); path != "" {
		return os.ReadFile(path)
	}
	dir, err := os.MkdirTemp("", "guest")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, "guest")
	const source = "../../lab/wasmtest/testdata/native"
	if _, err := os.ReadDir(source); err != nil { // for Go's test cache; see package sources
		return nil, err
	}
	cmd := exec.Command("go", "build", "-ldflags=-s -w", "-o", path, source)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	cmd.Stderr = os.Stderr
	if err := cmd.Run(); err != nil {
		return nil, err
	}
	return os.ReadFile(path)
})

func nativeRequest(t *testing.T, args ...string) sandbox.Request {
	t.Helper()
	sandbox.NeedNamespaces(t)
	b, err := nativeGuest()
	if err != nil {
		t.Fatal(err)
	}
	meter, err := native.Meter(b)
	if err != nil {
		t.Fatal(err)
	}
	return sandbox.Request{
		Module: b, Meter: meter, Args: args, Seed: 7,
		Limits: task.Limits{Work: 5e9, Memory: 256 << 20, Output: 4 << 20, Wall: sandbox.AmpleTime},
	}
}

func runNative(t *testing.T, q sandbox.Request) (sandbox.Outcome, error) {
	t.Helper()
	return nativeRunner(t).Run(t.Context(), q, nil)
}

func nativeRunner(t *testing.T) sandbox.Runner {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	return sandbox.Runner{Command: []string{self, "sandbox-child", t.Name()}, Eager: true, Native: container.Runtime{}}
}

// What a native program finds is the same each time, and nothing of the machine.
func TestNativeProgramsSeeTheirFilesAlone(t *testing.T) {
	q := nativeRequest(t, "look", "a b")
	q.Inputs = []sandbox.InputFile{{Path: "x/y", Size: 2, Content: strings.NewReader("hi")}}
	o, err := runNative(t, q)
	if err != nil || o.Exit != 0 || len(o.Outputs) != 1 {
		t.Fatalf("%v, %s, %d outputs, %s", err, o.Exit, len(o.Outputs), o.Diagnostic)
	}
	want := `["app" "look" "a b"]
["SHEAF_SEED=7"]
sheaf / 0 1000 1
. app dev dev/null in in/x in/x/y out tmp
0 bytes of standard input, <nil>
open /new: read-only file system
open /in/new: read-only file system
open /dev/new: read-only file system
open /app: permission denied
symlink /etc /out/link: function not implemented
`
	if got := string(o.Contents[0]); got != want {
		t.Errorf("it found\n%s\nwant\n%s", got, want)
	}
	if o.Work == 0 || o.CPU < time.Duration(o.Work) {
		t.Errorf("work %d, processor time %d, memory %d", o.Work, o.CPU, o.Memory)
	}
}

// Processes and threads draw from the same numbers, and Go starts threads when it likes, most of all on a busy machine.
func TestNativeProgramsKeepTheirNumber(t *testing.T) {
	needsLong(t)
	q := nativeRequest(t, "look")
	var runs sync.WaitGroup
	for range 8 {
		runs.Go(func() {
			for range 50 {
				o, err := runNative(t, q)
				if err != nil || len(o.Contents) != 1 || !bytes.Contains(o.Contents[0], []byte(" 0 1000 1\n")) {
					t.Errorf("%v; it found %.60q", err, o.Contents)
				}
			}
		})
	}
	runs.Wait()
}

func TestNativeInputsAndOutputs(t *testing.T) { bothWays(t, testInputsAndOutputs) }

// sentInput counts how often it is sent. That is once for each start, and a start is repeated if it gets the wrong PID.
type sentInput struct {
	text  string
	sends int
}

func (in *sentInput) ReadAt(b []byte, at int64) (int, error) {
	if at == 0 {
		in.sends++
	}
	return strings.NewReader(in.text).ReadAt(b, at)
}

func testInputsAndOutputs(t *testing.T, nativeRequest requester) {
	content := bytes.Repeat([]byte("0123456789abcde\n"), 100_000) // two pieces
	read, small := 0, &sentInput{text: "hello"}
	q := nativeRequest(t, "copy")
	q.Inputs = []sandbox.InputFile{
		{Path: "a/b", Size: int64(len(content)), Piece: func(_ context.Context, n int64, b []byte) error {
			read++
			copy(b, content[n*task.PieceSize:])
			return nil
		}},
		{Path: "a.txt", Size: 5, Content: small},
		{Path: "empty", Content: strings.NewReader("")},
	}
	o, err := runNative(t, q)
	if err != nil || o.Exit != 0 {
		t.Fatalf("%v, %s, %s", err, o.Exit, o.Diagnostic)
	}
	want := task.OutputList{
		{Name: "out/a-b", Size: int64(len(content)), Digest: task.Sum(content)},
		{Name: "out/a.txt", Size: 5, Digest: task.Sum([]byte("hello"))},
		{Name: "out/empty", Digest: task.Sum(nil)},
	}
	if !slices.Equal(o.Outputs, want) || read != 2*small.sends {
		t.Errorf("got %v after %d pieces in %d starts, want %v", o.Outputs, read, small.sends, want)
	}
}

// However a native program ends, its result is one that a WebAssembly program
// could have, or an error says why there is none.
func TestNativeEnds(t *testing.T) {
	slow.Test(t)
	testEnds(t, nativeRequest, commonEnds...)
	testEnds(t, nativeRequest,
		end{args: "exit 64", want: task.ExitBadCode},
		end{args: "write a:b", want: task.ExitBadOutput},
		end{args: "fill /tmp", says: "8 files\n"},
		end{args: "fork", says: "fork/exec /app: permission denied\n"})
}

type end struct {
	args string
	want task.Exit
	err  error
	says string // on standard output
}

// commonEnds are the same for an executable alone, and in an image.
var commonEnds = []end{
	{args: "exit 0"},
	{args: "exit 63", want: 63},
	{args: "signal 6", want: task.ExitUnreachable},
	{args: "signal 11", want: task.ExitMemoryBounds},
	{args: "signal 8", want: task.ExitDivideByZero},
	{args: "signal 9", err: sandbox.ErrChildDied},
	{args: "write a.txt"},
	{args: "write nul", want: task.ExitBadOutput},
	{args: "folder a", want: task.ExitBadOutput},
	{args: "deep", want: task.ExitBadOutput},
	{args: "files 1024"},
	{args: "files 1025", want: task.ExitOutputLimit},
	{args: "fill /out", want: task.ExitOutputLimit},
	{args: "large 4194304"},
	{args: "large 4194305", want: task.ExitOutputLimit},
	{args: "hold 100"},
	{args: "hold 300", want: 3, says: "all gone before 300\n"},
	{args: "loop", want: task.ExitWorkLimit},
	{args: "sleep 60000", err: sandbox.ErrWallLimit},
	{args: "lock"},
}

func testEnds(t *testing.T, nativeRequest requester, ends ...end) {
	for _, c := range ends {
		t.Run(c.args, func(t *testing.T) {
			t.Parallel()
			q := nativeRequest(t, strings.Fields(c.args)...)
			if c.want == task.ExitWorkLimit { // the others may meet a machine on which touching memory takes long
				q.Limits.Work = 1e9
			}
			if errors.Is(c.err, sandbox.ErrWallLimit) { // on a busy machine the others may need longer
				q.Limits.Wall = 1000
			}
			o, err := runNative(t, q)
			if !errors.Is(err, c.err) || err != nil && c.err == nil || o.Exit != c.want {
				t.Fatalf("%v, %s, want %v, %s; it said: %s", err, o.Exit, c.err, c.want, o.Diagnostic)
			}
			if c.says != "" && string(o.Contents[len(o.Contents)-1]) != c.says {
				t.Errorf("it printed %q, want %q", o.Contents[len(o.Contents)-1], c.says)
			}
			if c.args == "hold 100" && (o.Memory < 100<<20 || o.Memory > 130<<20) {
				t.Errorf("it held %d MiB", o.Memory>>20)
			}
			if c.args == "loop" && (o.Work <= 1e9 || o.Work > 3e9) {
				t.Errorf("it was stopped after %d ns of work", o.Work)
			}
		})
	}
}

// What the kernel does not count as a program's data is held to the limit, too.
func TestNativeMemoryOfOtherKinds(t *testing.T) { bothWays(t, testMemoryOfOtherKinds) }

func testMemoryOfOtherKinds(t *testing.T, nativeRequest requester) {
	for _, c := range []struct {
		args, says string
		err        error
	}{
		{args: "stretch 300", says: "stretching: permission denied\ncarrying: permission denied\n"},
		{args: "seal 300", err: sandbox.ErrOutgrown},
	} {
		t.Run(c.args, func(t *testing.T) {
			t.Parallel()
			q := nativeRequest(t, strings.Fields(c.args)...)
			q.Limits.Memory = 64 << 20
			o, err := runNative(t, q)
			if t.Log(err); !errors.Is(err, c.err) || err != nil && c.err == nil || o.Exit != 0 {
				t.Fatalf("%v, %s, want %v; it said: %s", err, o.Exit, c.err, o.Diagnostic)
			}
			if c.says != "" && (len(o.Contents) != 1 || string(o.Contents[0]) != c.says) {
				t.Errorf("it printed %q, want %q", o.Contents, c.says)
			}
		})
	}
}

func TestTryNative(t *testing.T) {
	sandbox.NeedNamespaces(t)
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	if err := containers.TryNative(t.Context(), sandbox.Runner{Command: []string{self, "sandbox-child", t.Name()}, Eager: true, Native: container.Runtime{}}); err != nil {
		t.Error(err)
	}
}

// What is not for this machine, or not made to run alone, says so.
func TestNativeProgramsThatCannotRun(t *testing.T) {
	q := nativeRequest(t, "exit")
	q.Meter = task.MeterLinuxAMD64 + task.MeterLinuxARM64 - q.Meter
	if _, err := runNative(t, q); !errors.Is(err, sandbox.ErrNoNative) {
		t.Errorf("another processor's: got %v, want ErrNoNative", err)
	}
	q = nativeRequest(t, "exit")
	q.Module = q.Module[:1000]
	if _, err := runNative(t, q); !errors.Is(err, sandbox.ErrBadProgram) {
		t.Errorf("cut short: got %v, want ErrBadProgram", err)
	}
}

// A program with many threads gets no more of the machine than one core.
func TestNativeThreadsShareACore(t *testing.T) {
	needsLong(t)
	t.Parallel()
	q := nativeRequest(t, "threads", "4")
	q.Limits.Work = 1e9
	began := time.Now()
	o, err := runNative(t, q)
	if took := time.Since(began); err != nil || o.Exit != task.ExitWorkLimit || took < 700*time.Millisecond {
		t.Errorf("%v, %s after %s", err, o.Exit, took)
	}
	q.Args[1] = "200"
	if o, err = runNative(t, q); err != nil || o.Exit == 0 {
		t.Errorf("200 threads: %v, %s", err, o.Exit)
	}
}

// A native program that is held stands still, whatever it does against that, and
// is gone when its attempt is.
func TestNativeHoldAndCancel(t *testing.T) {
	t.Parallel()
	for _, does := range []string{"loop", "wake"} {
		t.Run(does, func(t *testing.T) { holdAndCancel(t, nativeRequest(t, does, t.Name())) })
	}
}

// holdAndCancel takes a request whose last argument is the test's name.
func holdAndCancel(t *testing.T, q sandbox.Request) {
	hold := &sandbox.Hold{}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	q.Hold = hold
	var work []uint64
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	_, err = sandbox.Runner{Command: []string{self, "sandbox-child", t.Name()}, Eager: true, Native: container.Runtime{}}.Run(ctx, q, func(p sandbox.Progress) {
		if work = append(work, p.Work); len(work) < 2 {
			return
		}
		hold.Pause()
		for _, pid := range awaitStopped(t, t.Name()) {
			_ = syscall.Kill(pid, syscall.SIGCONT) // as its keeper may, who is stopped a moment later
		}
		awaitStopped(t, t.Name())
		before := nativeTime(t, t.Name())
		time.Sleep(200 * time.Millisecond)
		if after := nativeTime(t, t.Name()); before == "" || after != before {
			t.Errorf("it went on while it was held: %q, then %q", before, after)
		}
		cancel()
	})
	if !errors.Is(err, context.Canceled) || work[1] == 0 {
		t.Errorf("%v after %d ns of work", err, work)
	}
	if left := nativeTime(t, t.Name()); left != "" {
		t.Errorf("it is still there: %s", left)
	}
}

// nativePrograms are the numbers of the native programs with a last argument.
func nativePrograms(t *testing.T, argument string) (pids []int) {
	t.Helper()
	entries, err := os.ReadDir("/proc")
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		line, _ := os.ReadFile("/proc/" + e.Name() + "/cmdline")
		pid, err := strconv.Atoi(e.Name())
		if err == nil && bytes.HasPrefix(line, []byte("app\x00")) && bytes.HasSuffix(line, []byte("\x00"+argument+"\x00")) {
			pids = append(pids, pid)
		}
	}
	return pids
}

// nativeTime is their processor time as the system tells it, or "" where there are none.
func nativeTime(t *testing.T, argument string) (times string) {
	t.Helper()
	for _, pid := range nativePrograms(t, argument) {
		stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		times += fmt.Sprint(strings.Fields(string(stat))[13:15])
	}
	return times
}

// awaitStopped returns them once all their threads stand still: a signal takes effect when a thread gets to it.
func awaitStopped(t *testing.T, argument string) []int {
	t.Helper()
	pids, end := nativePrograms(t, argument), time.Now().Add(10*time.Second)
	for _, pid := range pids {
		threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid))
		for _, path := range threads {
			for ; ; time.Sleep(time.Millisecond) {
				stat, _ := os.ReadFile(path)
				if bytes.Contains(stat, []byte(") T ")) {
					break
				}
				if time.Now().After(end) {
					t.Errorf("it is held, and does not stop: %.40s", stat)
					return nil
				}
			}
		}
	}
	return pids
}

// An ordinary user's machine runs them as well as root's.
func TestNativeAsAnOrdinaryUser(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("this is one")
	}
	sandbox.NeedNamespaces(t)
	guest, err := nativeGuest()
	if err != nil {
		t.Fatal(err)
	}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	binary, err := os.ReadFile(self)
	if err != nil {
		t.Fatal(err)
	}
	dir, err := os.MkdirTemp("", "native")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	if err := errors.Join(os.Chmod(dir, 0o755), os.WriteFile(dir+"/guest", guest, 0o644), system.WriteProgram(dir+"/sandbox.test", binary)); err != nil {
		t.Fatal(err)
	}
	tests := "^TestNative(InputsAndOutputs|ProgramsSeeTheirFilesAlone|ImagesRunShellScripts)$"
	if *long {
		tests = "^TestNative"
	}
	cmd := exec.Command(dir+"/sandbox.test", "-test.run="+tests, "-test.v")
	cmd.Dir, cmd.Env = "/", append(os.Environ(), "SHEAF_TEST_GUEST="+dir+"/guest")
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65534, Gid: 65534}}
	if text, err := cmd.CombinedOutput(); err != nil || !bytes.Contains(text, []byte("--- PASS: TestNativeInputsAndOutputs")) {
		t.Errorf("%v\n%s", err, text)
	}
}

func TestNativeNeedsARuntimeOnBothSides(t *testing.T) {
	sandbox.NeedNamespaces(t)
	inParent, inChild := runner(t), runner(t)
	inParent.Native, inChild.Command[1] = nil, "sandbox-core"
	for side, r := range map[string]sandbox.Runner{"parent": inParent, "child": inChild} {
		err := containers.TryNative(t.Context(), r)
		if !errors.Is(err, sandbox.ErrNoNative) || err.Error() != sandbox.ErrNoRuntime.Error() {
			t.Errorf("without a runtime in the %s: got %v", side, err)
		}
	}
}
