package sandbox_test

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"
	"unsafe"

	"github.com/klauspost/cpuid/v2"
	"golang.org/x/sys/unix"

	"github.com/sheafgrid/sheaf/addons/containers"
	"github.com/sheafgrid/sheaf/addons/containers/container"
	"github.com/sheafgrid/sheaf/addons/containers/image"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/sandbox/child"
	"github.com/sheafgrid/sheaf/internal/sandbox/seccomp"
	"github.com/sheafgrid/sheaf/lab/imagetest"
	"github.com/sheafgrid/sheaf/lab/slow"
	"github.com/sheafgrid/sheaf/task"
)

var testImage2 = sync.OnceValues(func() (*image.Manifest, error) {
	files, err := imagetest.Tools("sh", "cat", "cp", "flock", "mkdir", "nice", "perl", "rm", "sleep", "stat", "taskset", "timeout")
	if err := errors.Join(err, os.MkdirAll(sandbox.SharedPath(""), 0o700)); err != nil {
		return nil, err
	}
	return imagetest.Unpack(sandbox.SharedPath("image2"), runtime.GOARCH, append(files,
		imagetest.File("app/data/a", "old"), imagetest.File("app/data/own", "own"), imagetest.Symlink("app/latest", "data/a"),
		imagetest.File("app/odd:name/x", ""), imagetest.File("app/b/x", ""), imagetest.File("root/.cache/model", "model"), imagetest.Symlink("link", "app"))...)
})

// script2 returns a request to run a shell script in version 2 of an image with the given WORKDIR.
func script2(t *testing.T, folder, script string) sandbox.Request {
	t.Helper()
	sandbox.NeedNamespaces(t)
	shared, err := testImage2()
	if err != nil {
		t.Fatal(err)
	}
	m := *shared
	m.Version, m.Folder, m.Home = 2, folder, "/root"
	return sandbox.Request{
		Module: m.Encode(), Meter: m.Meter(), Image: sandbox.SharedPath("image2"), Args: []string{"sh", "-c", script}, Seed: 7,
		Inputs: []sandbox.InputFile{input("data/a", "A"), input("b", "B")}, Setup: task.NewSetup([]string{"LANG=C"}, []string{"data/plots"}, ""),
		Limits: task.Limits{Work: 5e9, Memory: 256 << 20, Output: 1 << 20, Wall: sandbox.AmpleTime},
	}
}

// outputsOf runs a request, and returns its outputs as name=content.
func outputsOf(t *testing.T, q sandbox.Request) string {
	t.Helper()
	o, err := runNative(t, q)
	if err != nil || o.Exit != 0 {
		t.Errorf("%q: %v, %s: %s", q.Args, err, o.Exit, o.Diagnostic)
	}
	var list []string
	for i, f := range o.Outputs {
		list = append(list, fmt.Sprint(f.Name, "=", strings.TrimSpace(string(o.Contents[i]))))
	}
	return strings.Join(list, " ")
}

func TestNativeImage2Files(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ folder, script, want string }{
		{"", `echo 1 >data/new; echo 2 >data/plots/p; mkdir __pycache__; echo >__pycache__/x; rm b`, "out/data/new=1 out/data/plots/p=2"},
		{"", `echo 1 >>b; cat /in/data/a >data/a; cat /in/b`, "out/b=B1 out/data/a=A stdout=B"},
		{"", `cp -p b data/a; nice stat -c '%Y %a' b /in/b`, "out/data/a=B stdout=946684800 755\n946684800 555"},
		{"", `echo 1 >a; cp a /out`, "out/a=1"},
		{"", `echo 1 >~/.cache/lock; cat ~/.cache/*`, "stdout=1\nmodel"},
		{"", `mkdir 0:1; echo 1 >'0:1/a<b'; echo 2 >'.\c'`, "out/0%3A1/a%3Cb=1 out/c=2"},
		{"/app", `cat data/a /app/data/a latest b data/own; echo 1 >new`, "out/new=1 stdout=AAABown"},
		{"/app", `exec 2>/dev/null; for f in /app/new /app/data/a /app/data/own /in/b /root/x; do echo >$f || echo -n no; done`, "stdout=nonononono"},
	} {
		if got := outputsOf(t, script2(t, c.folder, c.script)); got != c.want {
			t.Errorf("%s: got %q, want %q", c.script, got, c.want)
		}
	}
	if got := outputsOf(t, script2(t, "/app", "cat /proc/self/mountinfo")); strings.Contains(got, "image2") {
		t.Errorf("the mounts reveal where the image is stored: %s", got)
	}
	for _, folder := range []string{"/link", "/link/data", "/missing", "/proc", "/app/../in"} {
		if _, err := runNative(t, script2(t, folder, ":")); !errors.Is(err, sandbox.ErrBadProgram) {
			t.Errorf("WORKDIR %s: got %v, want a refusal", folder, err)
		}
	}
}

func TestNativeImage2ShowsListedInputsInParent(t *testing.T) {
	t.Parallel()
	q := script2(t, "", "cat ../data/a; echo 1 >../data/plots/p; test ! -e ../b")
	q.Setup = task.NewSetup([]string{image.ParentVariable + "=data:data/a:..:.work:missing:"}, q.Setup.Dirs, "")
	if got, want := outputsOf(t, q), "out/data/plots/p=1 stdout=A"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestNativeImage2LosesNoFile(t *testing.T) {
	t.Parallel()
	for _, script := range []string{"echo 1 >a:b; echo 2 >a%3Ab", "echo 1 >a; echo 2 >../a"} {
		o, err := runNative(t, script2(t, "", script))
		if err != nil || o.Exit != task.ExitBadOutput {
			t.Errorf("%s: got %v and %v, want a rejected name", script, o.Exit, err)
		}
	}
}

func TestNativeImage2InputsDoNotCountAsOutput(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	q := script2(t, "", "stat -c %F small large; echo 1 >new")
	q.Inputs = []sandbox.InputFile{input("small", strings.Repeat("x", 6<<20)), input("large", strings.Repeat("x", 17<<20))}
	if got, want := outputsOf(t, q), "out/new=1 stdout=regular file\nsymbolic link"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestNativeImage2PIDsFollowTheSeed(t *testing.T) {
	t.Parallel()
	run := func(seed uint64) string {
		q := script2(t, "", `sleep 0.12 & echo $$ $!; wait; flock b sh -c 'test -e /proc/$$ && echo $$'`)
		q.Seed = seed
		return outputsOf(t, q)
	}
	if first, again, other := run(1), run(1), run(2); first != again || first == other {
		t.Errorf("seed 1 gave %q and %q, and seed 2 gave %q", first, again, other)
	}
}

// perlLocks defines take(COMMAND, TYPE, START, LENGTH) for the file b, and other {…}, which runs in another process.
const perlLocks = `perl -e '$| = 1; ($GET, $SET, $WAIT, $READ, $WRITE, $FREE) = (5, 6, 7, 0, 1, 2); open F, "+<b";
	sub take { $c = shift; $l = pack "sx6qqx8", @_; fcntl(F, $c, $l) ? "ok " : ($! + 0) . " " }
	sub other(&) { if (!fork) { print $_[0]->(); exit } wait }
`

func TestNativeImage2Locks(t *testing.T) {
	t.Parallel()
	for script, want := range map[string]string{
		`flock b flock -n b sleep 0 || echo busy; flock -s b flock -ns b cat b`:                                        "busy\nB",
		`exec 9>/tmp/l; flock 9; flock /tmp/l cat b 9>&- & sleep 0.05; cat data/a; exec 9>&-; wait`:                    "AB",
		perlLocks + `take $SET, $WRITE, 0, 9; take $SET, $FREE, 3, 2; other { map { take $SET, $READ, $_, 1 } 2..5 }'`: "11 ok ok 11",
		perlLocks + `take $SET, $WRITE, 4, 3; other { take $GET, $READ, 0, 0; unpack "sx6qq", $l }'`:                   "143",
		perlLocks + `take $SET, $WRITE, 0, 0; close F; open F, "+<b"; other { take $WAIT, $WRITE, 0, 0 }'`:             "ok",
		perlLocks + `other { take $SET, $WRITE, 0, 0 }; print take $WAIT, $WRITE, 0, 0'`:                               "ok ok",
		perlLocks + `take $SET, $READ, 2 * $_, 1 for 1..1024; print take($SET, $READ, 0, 1), take($SET, 9, 0, 1)'`:     "37 22",
	} {
		if got := outputsOf(t, script2(t, "", script)); got != "stdout="+want {
			t.Errorf("%s: got %q, want %q", script, got, want)
		}
	}
}

func TestNativeImage2DoesNotShareLocksWithTheHost(t *testing.T) {
	t.Parallel()
	q := script2(t, "", "flock -n /app/data/own "+perlLocks+`open F, "</app/data/own"; print take($GET, $READ, 0, 0), unpack "s", $l'`)
	f, err := os.OpenFile(filepath.Join(q.Image, image.RootName, "app/data/own"), os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if err := errors.Join(unix.Flock(int(f.Fd()), unix.LOCK_EX), unix.FcntlFlock(f.Fd(), unix.F_SETLK, &unix.Flock_t{Type: unix.F_WRLCK})); err != nil {
		t.Fatal(err)
	}
	if got, want := outputsOf(t, q), fmt.Sprint("stdout=ok ", unix.F_UNLCK); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := outputsOf(t, script2(t, "", "stat -c %N /proc/$$/fd/* 2>&1; :")); strings.Contains(got, "seccomp") || strings.Contains(got, "socket") {
		t.Errorf("the command inherited the listener or its socket: %s", got)
	}
}

func TestNativeImage2KeepsItsCoreAndPriority(t *testing.T) {
	t.Parallel()
	got := outputsOf(t, script2(t, "", `test $(nice) = $(nice nice) && taskset -c 0-1023 cat /proc/self/status`))
	if !regexp.MustCompile(`Cpus_allowed_list:\s\d+\n`).MatchString(got) {
		t.Errorf("the command may use several cores: %s", got)
	}
}

// This test changes a global variable, so it must not be parallel.
func TestPinnedImagesNeedLevel3(t *testing.T) {
	if runtime.GOARCH != "amd64" {
		t.Skip("only images for amd64 can be pinned")
	}
	q, actual := script2(t, "", ":"), cpuid.CPU
	defer func() { cpuid.CPU = actual }()
	cpuid.CPU.Disable(cpuid.AVX2)
	outputsOf(t, q)
	q.Meter = task.MeterPinnedAMD64
	if _, err := runNative(t, q); !errors.Is(err, sandbox.ErrNoNative) || !strings.Contains(err.Error(), "needs a CPU with AVX2") {
		t.Errorf("got %v, want a refusal that names AVX2", err)
	}
}

// A host that cannot provide locks would compute different results. The test runs itself as supervisor and launcher.
func TestNativeImage2NeedsWorkingLocks(t *testing.T) {
	obstacles := map[string]func(){ // by a word of the remedy
		"networkingMode": func() {
			if os.Getenv(child.StageVariable) == child.StageLauncher {
				runtime.LockOSThread()
				filter := unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW}}
				_, _, _ = unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, unix.SECCOMP_FILTER_FLAG_NEW_LISTENER, uintptr(unsafe.Pointer(&filter)))
			}
		},
		"pidfd_getfd": func() {
			_ = seccomp.Filter{
				{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS},
				{Code: unix.BPF_JMP | unix.BPF_JEQ, K: unix.SYS_PIDFD_GETFD, Jf: 1},
				{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ERRNO | uint32(unix.EPERM)},
				{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
			}.Install()
		},
	}
	if obstruct := obstacles[flag.Arg(0)]; obstruct != nil {
		obstruct()
		os.Exit(sandbox.Extensions{Native: container.Runtime{}}.ChildMain(os.Stdin, os.Stdout))
	}
	t.Parallel()
	sandbox.NeedNamespaces(t)
	if err := containers.TryImage(t.Context(), sandbox.Runner{Command: []string{"/proc/self/exe", "sandbox-child", t.Name()}, Eager: true, Native: container.Runtime{}}, t.TempDir(), 2); err != nil {
		t.Errorf("without an obstacle: %v", err)
	}
	for remedy := range obstacles {
		r := sandbox.Runner{Command: []string{"/proc/self/exe", "-test.run=^" + t.Name() + "$", remedy}, Eager: true, Native: container.Runtime{}}
		if err := containers.TryImage(t.Context(), r, t.TempDir(), 1); err != nil {
			t.Errorf("%s, version 1: %v", remedy, err)
		}
		if err := containers.TryImage(t.Context(), r, t.TempDir(), 2); !errors.Is(err, sandbox.ErrNoNative) || !strings.Contains(err.Error(), remedy) {
			t.Errorf("version 2: got %v, want a refusal that names %s", err, remedy)
		}
		r.Native = container.Runtime{KernelLocks: true}
		o, err := r.Run(t.Context(), script2(t, "", "flock b flock -n -E 9 b sleep 0"), nil)
		if err != nil || o.Exit != 9 {
			t.Errorf("%s, with the kernel's locks: got %v and %s, want the second lock to fail", remedy, err, o.Exit)
		}
	}
}

func TestNativeImagesCannotTakeLeases(t *testing.T) {
	t.Parallel()
	bothVersions(t, func(t *testing.T, v imageVersion) {
		// The task owns this file, just as it owns the image's files unless root has unpacked them.
		q := script2(t, "", fmt.Sprintf(`perl -e 'open F, "</in/b"; print fcntl(F, %d, %d) || $! + 0'`, unix.F_SETLEASE, unix.F_WRLCK))
		other := v.command(t)
		q.Module, q.Meter = other.Module, other.Meter
		if got, want := outputsOf(t, q), fmt.Sprint("stdout=", int(unix.EACCES)); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

func TestNativeImage2LimitsProcesses(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	const pool = `perl -e 'fork or sleep 60, exit for 1..%d; sleep %d'`
	outputsOf(t, script2(t, "", fmt.Sprintf(pool, 140, 1)))
	if _, err := runNative(t, script2(t, "", fmt.Sprintf(pool, 160, 30))); !errors.Is(err, sandbox.ErrOutgrown) {
		t.Errorf("160 processes: got %v, want %v", err, sandbox.ErrOutgrown)
	}
}

func TestImageCacheKeepsSeveralEnvironments(t *testing.T) {
	images := &container.Images{Dir: t.TempDir()}
	if free, _, err := fsutil.Space(images.Dir); err != nil || free < 2<<30 {
		t.Skip("a nearly full disk empties the cache")
	}
	for days := 1; days <= 6; days++ {
		dir, used := filepath.Join(images.Dir, fmt.Sprint("old", days)), time.Now().AddDate(0, 0, -days)
		if err := errors.Join(os.Mkdir(dir, 0o700), os.WriteFile(dir+"/size", fmt.Append(nil, 2<<30), 0o600), os.Chtimes(dir, used, used)); err != nil {
			t.Fatal(err)
		}
	}
	// Room is made before the first layer is opened.
	_, _ = images.Unpack(t.Context(), imagetest.Manifest("amd64", imagetest.Tar()).Encode(), func(image.Layer) (io.ReadCloser, error) { return nil, io.EOF })
	if left, _ := fs.Glob(os.DirFS(images.Dir), "*"); fmt.Sprint(left) != "[old1 old2 old3 old4]" {
		t.Errorf("kept %v, want the four newest", left)
	}
}
