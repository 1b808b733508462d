package sandbox_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/addons/containers"
	"github.com/sheafgrid/sheaf/addons/containers/container"
	"github.com/sheafgrid/sheaf/addons/containers/image"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/sandbox/imagedir"
	"github.com/sheafgrid/sheaf/lab/imagetest"
	"github.com/sheafgrid/sheaf/lab/slow"
	"github.com/sheafgrid/sheaf/task"
)

// testImage has the native guest as app, and this machine's shell with a few tools.
var testImage = sync.OnceValues(func() (*image.Manifest, error) {
	guest, err := nativeGuest()
	files, err2 := imagetest.Tools("sh", "cat", "head", "yes", "ln", "nproc", "id", "sleep", "timeout", "mkfifo", "rm")
	if err := errors.Join(err, err2, os.MkdirAll(sandbox.SharedPath(""), 0o700)); err != nil {
		return nil, err
	}
	return imagetest.Unpack(sandbox.SharedPath("image"), runtime.GOARCH, append(files, imagetest.Program("bin/app", guest))...)
})

// imageVersion makes requests for testImage, whose files suit both versions.
type imageVersion int

func (v imageVersion) command(t *testing.T, command ...string) sandbox.Request {
	t.Helper()
	q := nativeRequest(t, command...)
	shared, err := testImage()
	if err != nil {
		t.Fatal(err)
	}
	m := *shared
	m.Version = int(v)
	q.Module, q.Meter, q.Image = m.Encode(), m.Meter(), sandbox.SharedPath("image")
	return q
}

// requester makes a request for the native guest.
type requester func(t *testing.T, args ...string) sandbox.Request

func (v imageVersion) guest(t *testing.T, args ...string) sandbox.Request {
	return v.command(t, append([]string{"app"}, args...)...)
}

func bothVersions(t *testing.T, test func(*testing.T, imageVersion)) {
	for _, v := range []imageVersion{1, 2} {
		t.Run(fmt.Sprint("image", v), func(t *testing.T) {
			t.Parallel()
			test(t, v)
		})
	}
}

func bothWays(t *testing.T, test func(*testing.T, requester)) {
	t.Run("alone", func(t *testing.T) { test(t, nativeRequest) })
	bothVersions(t, func(t *testing.T, v imageVersion) { test(t, v.guest) })
}

// The programs of an image share all limits, whatever they do to get around that.
func TestNativeImagesEnd(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	bothVersions(t, testImagesEnd)
}

func testImagesEnd(t *testing.T, v imageVersion) {
	if *long {
		testEnds(t, v.guest, commonEnds...)
	}
	testEnds(t, v.guest,
		end{args: "exit 127", want: 63, says: "sheaf: the command ended with exit 127, which counts as 63\n"},
		end{args: "several 3 hold 20"},
		end{args: "several 3 loop", want: task.ExitWorkLimit},
		end{args: "careless 350", want: task.ExitWorkLimit},
		end{args: "several 3 keep 100", err: sandbox.ErrOutgrown},
		end{args: "headless 300", err: sandbox.ErrOutgrown},
		end{args: "sockets 200", err: sandbox.ErrOutgrown},
		end{args: "pester"})
}

func TestNativeImagesRunShellScripts(t *testing.T) {
	t.Parallel()
	bothVersions(t, testImagesRunShellScripts)
}

func testImagesRunShellScripts(t *testing.T, v imageVersion) {
	scripts := map[string]string{
		`echo $(pwd) $(id -u) $(nproc) $HOME $SHEAF_SEED`:                          "/out/.work 65534 1 /tmp 7\n",
		`cat; cat data/a /in/data/a; ./run.sh`:                                     "hihihiran\n",
		`yes | head -n 1; echo two >/dev/stdout; head -c 1 /dev/zero`:              "y\ntwo\n\x00",
		`timeout 0.05 sleep 60; echo $?`:                                           "124\n",
		`mkfifo /tmp/pipe; echo through >/tmp/pipe & cat /dev/shm/pipe; wait`:      "through\n",
		`ln -s /bin/cat /tmp/exe; exec /tmp/exe`:                                   "hi",
		`sleep 1 & head -c 5 /proc/$!/comm >/dev/null && echo seen; kill $!; wait`: "seen\n",
		`app talk`:                  "heard\n",
		`ln -s /in/data/a b; cat b`: "hi",
		`exec 2>/dev/null; for f in /new /bin/sh /in/new /in/data/a /dev/new /proc/new; do echo >$f || echo -n no; done`: "nononononono",
	}
	if v == 1 {
		scripts[`exec 2>/dev/null; echo >data/a || echo $$`] = "1000\n"
	}
	for script, want := range scripts {
		q := v.command(t, "sh", "-c", script)
		q.Stdin, q.Inputs = "data/a", []sandbox.InputFile{input("data/a", "hi"), input("run.sh", "#!/bin/sh\necho ran")}
		if o, err := runNative(t, q); err != nil || o.Exit != 0 || len(o.Contents) != 1 || string(o.Contents[0]) != want || o.Left != 0 {
			t.Errorf("%s: %v, %s, printed %q, want %q", script, err, o.Exit, o.Contents, want)
		}
	}
}

func TestNativeImage1RejectsColonsInNames(t *testing.T) {
	t.Parallel()
	testEnds(t, imageVersion(1).guest, end{args: "write a:b", want: task.ExitBadOutput})
}

// What a command writes into its current folder comes back, but for its inputs.
func TestNativeImagesReturnTheirCurrentFolder(t *testing.T) {
	t.Parallel()
	bothVersions(t, testImagesReturnTheirCurrentFolder)
}

func testImagesReturnTheirCurrentFolder(t *testing.T, v imageVersion) {
	script := "echo 1 >new; echo 2 >both; echo 33 >/out/both; cat same >/out/same"
	if v == 2 { // it drops only a copy; see TestNativeImage2LosesNoFile
		script += "; cat /out/both >both"
	}
	q := v.command(t, "sh", "-c", script)
	q.Inputs = []sandbox.InputFile{input("same", "4"), input("unused", "")}
	o, err := runNative(t, q)
	if got := fmt.Sprintf("%q", o.Contents); err != nil || got != `["33\n" "1\n" "4"]` || o.Outputs[1].Name != "out/new" {
		t.Errorf("%v, %s: %v with %s", err, o.Exit, o.Outputs, got)
	}
}

func input(path, text string) sandbox.InputFile {
	return sandbox.InputFile{Path: path, Size: int64(len(text)), Content: strings.NewReader(text)}
}

func TestNativeImagesGoWrong(t *testing.T) {
	t.Parallel()
	bothVersions(t, testImagesGoWrong)
}

func testImagesGoWrong(t *testing.T, v imageVersion) {
	for _, c := range []struct {
		command []string
		want    task.Exit
		err     error
		says    string
	}{
		{command: []string{"nothing"}, want: 63, says: `has no command "nothing"`},
		{command: []string{"./windows.sh"}, want: 63, says: `begins with "#!/bin/sh\r\n"`},
		{command: []string{"yes"}, want: task.ExitOutputLimit},
		{command: []string{"sh", "-c", "ln -s /bin/sh shell"}, want: task.ExitBadOutput, says: "outputs must be regular files"},
		{command: []string{"mkfifo", "pipe"}, want: task.ExitBadOutput, says: "outputs must be regular files"},
		{command: []string{"sh", "-c", "head -c 200000000 /dev/zero >/tmp/a; app keep 100"}, err: sandbox.ErrOutgrown, says: "raise limits.memory"},
	} {
		q := v.command(t, c.command...)
		q.Inputs = []sandbox.InputFile{input("windows.sh", "#!/bin/sh\r\necho\r\n")}
		o, err := runNative(t, q)
		if err != nil {
			o.Diagnostic = err.Error()
		}
		if !errors.Is(err, c.err) || err != nil && c.err == nil || o.Exit != c.want || !strings.Contains(o.Diagnostic, c.says) {
			t.Errorf("%q: %v, %s, %d left: %s", c.command, err, o.Exit, o.Left, o.Diagnostic)
		}
	}
}

func TestNativeImagesLeaveNoProcess(t *testing.T) {
	t.Parallel()
	bothVersions(t, testImagesLeaveNoProcess)
}

func testImagesLeaveNoProcess(t *testing.T, v imageVersion) {
	o, err := runNative(t, v.guest(t, "leave", "3", "loop", t.Name()))
	if left := nativeTime(t, t.Name()); err != nil || o.Exit != 0 || o.Left != 3 || left != "" {
		t.Errorf("%v, %s; %d were ended, and there are still %s", err, o.Exit, o.Left, left)
	}
}

func TestNativeImagesDoNotReportPythonHelpers(t *testing.T) {
	t.Parallel()
	const script = `cd /tmp; mkfifo ready never
	for module in multiprocessing.resource_tracker multiprocessing.forkserver joblib.externals.loky.backend.resource_tracker model; do
		sh -c 'echo >ready; read x <never' "from $module import main" & cat ready
	done`
	if o, err := runNative(t, imageVersion(2).command(t, "sh", "-c", script)); err != nil || o.Left != 1 {
		t.Errorf("%v, %d processes left, want 1: %s", err, o.Left, o.Diagnostic)
	}
}

func TestNativeImagesCannotForkWithoutEnd(t *testing.T) {
	t.Parallel()
	bothVersions(t, testImagesCannotForkWithoutEnd)
}

func testImagesCannotForkWithoutEnd(t *testing.T, v imageVersion) {
	o, err := runNative(t, v.command(t, "sh", "-c", "while :; do sleep 60 & done"))
	if !errors.Is(err, sandbox.ErrOutgrown) && (err != nil || o.Exit == 0 || o.Left > map[imageVersion]int{1: 100, 2: 512}[v] || image.Advice(o.Diagnostic) == "") { // old kernels do not refuse
		t.Errorf("%v, %s, %d processes: %s", err, o.Exit, o.Left, o.Diagnostic)
	}
}

func TestNativeImagesAreHeldWhole(t *testing.T) {
	t.Parallel()
	bothVersions(t, testImagesAreHeldWhole)
}

func testImagesAreHeldWhole(t *testing.T, v imageVersion) {
	holdAndCancel(t, v.guest(t, "several", "3", "wake", t.Name()))
}

// Images that are tried by hand are unpacked once, and the oldest go.
func TestNativeImagesByHand(t *testing.T) {
	t.Parallel()
	sandbox.NeedNamespaces(t)
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	unpacked := 0
	images := &container.Images{Dir: t.TempDir(), Unpacking: func(int64) { unpacked++ }}
	runner := sandbox.Runner{Command: []string{self, "sandbox-child", t.Name()}, Eager: true, Native: container.Runtime{}, Images: images}
	if err := containers.TryImage(t.Context(), runner, images.Dir, 1); err != nil {
		t.Fatal(err)
	}
	for days, name := range []string{"a", "b", "c", imagedir.Unfinished + "d"} {
		path, when := filepath.Join(images.Dir, name), time.Now().AddDate(0, 0, -1-days)
		if err := errors.Join(os.Mkdir(path, 0o700), os.Chtimes(path, when, when)); err != nil {
			t.Fatal(err)
		}
	}
	layer := imagetest.Tar(imagetest.File("empty", ""))
	m := imagetest.Manifest(runtime.GOARCH, layer)
	q := nativeRequest(t, "nothing")
	q.Module, q.Meter = m.Encode(), m.Meter()
	q.Layers = func(image.Layer) (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(layer)), nil }
	for range 2 {
		if o, err := runner.Run(t.Context(), q, nil); err != nil || !strings.Contains(o.Diagnostic, "has no command") {
			t.Errorf("%v: %s", err, o.Diagnostic)
		}
	}
	left, _ := filepath.Glob(images.Dir + "/*")
	if unpacked != 1 || len(left) != 3 || !strings.Contains(strings.Join(left, " "), "/b") {
		t.Errorf("unpacked %d times, and kept %q", unpacked, left)
	}
}
