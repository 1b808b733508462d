package main

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/sheafgrid/sheaf/addons/containers/greeter"
	"github.com/sheafgrid/sheaf/addons/desktop"
	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/examples"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/lab"
	"github.com/sheafgrid/sheaf/lab/certtest"
	"github.com/sheafgrid/sheaf/lab/freeport"
	"github.com/sheafgrid/sheaf/lab/imagetest"
	"github.com/sheafgrid/sheaf/lab/slow"
	"github.com/sheafgrid/sheaf/lab/sources"
	"github.com/sheafgrid/sheaf/lab/system"
	"github.com/sheafgrid/sheaf/lab/wine"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/local"
	"github.com/sheafgrid/sheaf/task"
)

// long is for CI: what takes more than ten seconds and follows from shorter tests, mostly.
var long = flag.Bool("long", false, "also run the long stories of clusters: upgrades, backups under load, https")

var boincSource = flag.String("boinc", "", "directory with BOINC's source, for scripts that build its library and its wrapper")

func needsLong(t *testing.T) {
	if !*long {
		t.Skip("it takes long: run it with -args -long")
	}
}

// TestMain lets scripts, and the processes they start, run this test binary as
// the program itself.
func TestMain(m *testing.M) {
	local.Init()
	if err := os.Setenv(sandbox.Urgent, "1"); err != nil { // other packages' tests run beside these
		panic(err) // the name is a good one
	}
	if err := flag.Set("test.parallel", strconv.Itoa(2*runtime.GOMAXPROCS(0))); err != nil { // scripts wait half of the time
		panic(err)
	}
	testscript.Main(m, map[string]func(){
		"sheaf": func() {
			ctx, stop := cli.RootContext()
			defer stop()
			go watchForInterrupt(stop)
			os.Exit(run(desktop.Managed(ctx), os.Args[1:], os.Stdin, os.Stdout, os.Stderr))
		},
		"sheaf-lab": func() { os.Exit(lab.Main()) },
		withClock:   coordinatorWithClock,
	})
}

// The scripts in testdata/script are the command line's stories: each line is
// what a person types, with what must come back. $P1 to $P8 are free ports.
func TestScripts(t *testing.T) {
	testscript.Run(t, scriptsIn(t, filepath.Join("testdata", "script")))
}

// given holds the ports that scripts have been given. A script may use its port long after the port was found free.
var given sync.Map

var goCache = sync.OnceValues(func() ([]byte, error) { return exec.Command("go", "env", "GOCACHE").Output() })

// scriptsIn returns the environment and the commands for the scripts in dir. They share compiled WebAssembly.
func scriptsIn(t *testing.T, dir string) testscript.Params {
	code := t.TempDir()
	if !wine.Running() {
		sources.Track(t, "../sheaf-gpu") // see lavapipe
	}
	return testscript.Params{
		Dir: dir,
		Setup: func(e *testscript.Env) error {
			for i := 1; i <= 8; {
				port, err := freeport.Loopback(1)
				if err != nil {
					return err
				}
				if _, taken := given.LoadOrStore(port[0], true); !taken {
					e.Setenv(fmt.Sprintf("P%d", i), fmt.Sprint(port[0]))
					i++
				}
			}
			if !wine.Running() { // for programs that a script builds; Wine has no go command
				cache, err := goCache()
				if err != nil {
					return err
				}
				e.Setenv("GOFLAGS", os.Getenv("GOFLAGS"))
				e.Setenv("GOCACHE", strings.TrimSpace(string(cache)))
			}
			e.Values[jarsKey{}] = map[string]http.CookieJar{}
			e.Setenv(sandbox.Urgent, "1")
			e.Setenv("BOINC", *boincSource)
			e.Setenv("GOGC", "400") // hundreds of commands run for a moment each: collecting garbage is a fifth of it
			e.Setenv("XDG_DATA_HOME", filepath.Join(e.WorkDir, "home"))
			e.Setenv("XDG_CACHE_HOME", filepath.Join(e.WorkDir, "cache"))
			if runtime.GOOS != "windows" { // where links need a privilege
				cache := filepath.Join(e.WorkDir, "cache", "sheaf")
				if err := errors.Join(os.MkdirAll(cache, 0o755), os.Symlink(code, filepath.Join(cache, "code"))); err != nil {
					return err
				}
			}
			const guests = "../../internal/sandbox/testdata/"
			for _, program := range []string{guests + "places", guests + "guest", guests + "again", guests + "card", guests + "ported", guests + "answers", guests + "bad/import", "testdata/add"} {
				b, err := os.ReadFile(program + ".wasm")
				if err != nil {
					return err
				}
				if err := os.WriteFile(filepath.Join(e.WorkDir, path.Base(program)+".wasm"), b, 0o644); err != nil {
					return err
				}
			}
			hello := greeter.Hello(task.MeterLinuxAMD64)
			if runtime.GOARCH == "arm64" {
				hello = greeter.Hello(task.MeterLinuxARM64)
			}
			if err := system.WriteProgram(filepath.Join(e.WorkDir, "hello"), hello); err != nil {
				return err
			}
			return os.CopyFS(filepath.Join(e.WorkDir, "examples"), examples.Files())
		},
		Condition: func(name string) (bool, error) {
			switch name {
			case "namespaces":
			case "lavapipe":
				return hasLavapipe(), nil
			case "slow":
				return slow.Wanted(), nil
			case "boinc":
				return *boincSource != "", nil
			case "long":
				return *long, nil
			default:
				return false, fmt.Errorf("unknown condition %q", name)
			}
			return exec.Command("unshare", "--user", "--map-root-user", "--mount", "mount", "-t", "tmpfs", "none", "/tmp").Run() == nil, nil
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"flip": flip, "cut": cut, "jobid": jobID, "resultroot": resultRoot, "accepted": accepted, "field": field, "appears": appears,
			"fill": fill, "atmost": atMost, "grid": grid, "says": says, "further": further, "served": served,
			"spoil": spoil, "unbase64": unbase64, "settles": settles,
			"certificates": certificates,
			"expand":       expandFile,
			"walk":         walk,
			"browse":       browse,
			"online":       online,
			"interrupt":    interrupt,
			"exits":        exits,
			"heavy":        heavy,
			"lavapipe":     lavapipe,
			"image":        makeImage,
			"lock":         holdLock,
		},
	}
}

// certificates writes certificates for 127.0.0.1, good and bad, and has later commands trust their authority.
func certificates(ts *testscript.TestScript, _ bool, _ []string) {
	authority, nextMonth := certtest.New(), time.Now().AddDate(0, 1, 0)
	for name, text := range map[string][]byte{
		"root.pem": authority.Root(), "good.pem": authority.Issue("127.0.0.1", nextMonth), "renewed.pem": authority.Issue("127.0.0.1", nextMonth),
		"expired.pem": authority.Issue("127.0.0.1", time.Now().Add(-time.Hour)), "other.pem": authority.Issue("other.example", nextMonth),
	} {
		ts.Check(os.WriteFile(ts.MkAbs(name), text, 0o600))
	}
	ts.Setenv("SSL_CERT_FILE", ts.MkAbs("root.pem"))
}

// makeImage packs some of this machine's programs as a root folder.
func makeImage(ts *testscript.TestScript, _ bool, args []string) {
	files, err := imagetest.Tools(args[1:]...)
	ts.Check(err)
	ts.Check(os.WriteFile(ts.MkAbs(args[0]), imagetest.Tar(files...), 0o644))
}

// holdLock locks a file until the script ends.
func holdLock(ts *testscript.TestScript, _ bool, args []string) {
	unlock, err := fsutil.Lock(ts.MkAbs(args[0]))
	ts.Check(err)
	ts.Defer(func() { _ = unlock() })
}

// exits runs a command that must end with a code other than 0.
func exits(ts *testscript.TestScript, _ bool, args []string) {
	if len(args) < 2 {
		ts.Fatalf("usage: exits CODE COMMAND...")
	}
	var ended *exec.ExitError
	if err := ts.Exec(args[1], args[2:]...); !errors.As(err, &ended) || strconv.Itoa(ended.ExitCode()) != args[0] {
		ts.Fatalf("got %v, want exit code %s", err, args[0])
	}
}

// served lets an ordinary web server show a folder, at $WEB.
func served(ts *testscript.TestScript, _ bool, args []string) {
	if len(args) != 1 {
		ts.Fatalf("usage: served DIR")
	}
	s := httptest.NewServer(http.FileServer(http.Dir(ts.MkAbs(args[0]))))
	ts.Defer(s.Close)
	ts.Setenv("WEB", s.URL)
}

// flip changes one bit of the byte in the middle of a file.
func flip(ts *testscript.TestScript, _ bool, args []string) {
	if len(args) != 1 {
		ts.Fatalf("usage: flip FILE")
	}
	path := ts.MkAbs(args[0])
	b, err := os.ReadFile(path)
	ts.Check(err)
	b[len(b)/2] ^= 1
	ts.Check(os.WriteFile(path, b, 0o644))
}

// fill makes a file of so many bytes, always the same ones.
func fill(ts *testscript.TestScript, _ bool, args []string) {
	if len(args) != 2 {
		ts.Fatalf("usage: fill FILE BYTES")
	}
	size, err := strconv.Atoi(args[1])
	ts.Check(err)
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b)
	ts.Check(os.MkdirAll(filepath.Dir(ts.MkAbs(args[0])), 0o755))
	ts.Check(os.WriteFile(ts.MkAbs(args[0]), b, 0o644))
}

// atMost fails where the files of a folder have more bytes together.
func atMost(ts *testscript.TestScript, _ bool, args []string) {
	if len(args) != 2 {
		ts.Fatalf("usage: atmost DIR BYTES")
	}
	most, err := strconv.ParseInt(args[1], 10, 64)
	ts.Check(err)
	files, err := os.ReadDir(ts.MkAbs(args[0]))
	ts.Check(err)
	size := int64(0)
	for _, f := range files {
		info, err := f.Info()
		ts.Check(err)
		size += info.Size()
	}
	if size == 0 || size > most {
		ts.Fatalf("%d files of %s have %d bytes, want 1 to %d", len(files), args[0], size, most)
	}
}

// further fails unless so many percent of the results that a client has returned, which the last
// command listed, were for further clusters. It counts from the first of those on: how much the first
// cluster got before depends on the machine's speed.
func further(ts *testscript.TestScript, _ bool, args []string) {
	var c control.Credit
	ts.Check(json.Unmarshal([]byte(ts.ReadFile("stdout")), &c))
	all, further, joined := 0, 0, time.Now()
	for _, r := range c.Results {
		if strings.Contains(r.Project, "@") && r.Began.Before(joined) {
			joined = r.Began
		}
	}
	for _, r := range c.Results {
		if !r.Ended.IsZero() && !r.Began.Before(joined) {
			all++
			further += strings.Count(r.Project, "@")
		}
	}
	low, err := strconv.Atoi(args[0])
	ts.Check(err)
	high, err := strconv.Atoi(args[1])
	ts.Check(err)
	ts.Logf("%d of %d results", further, all)
	if 100*further < low*all || 100*further > high*all || all == 0 {
		ts.Fatalf("%d of %d results are for further clusters, want %d to %d %%", further, all, low, high)
	}
}

// jobID keeps the id of the job that the last command submitted, from its last
// line, in a variable.
func jobID(ts *testscript.TestScript, _ bool, args []string) {
	if len(args) != 1 {
		ts.Fatalf("usage: jobid VARIABLE")
	}
	ids := regexp.MustCompile(`\b[a-z2-7]{16}\b`).FindAllString(ts.ReadFile("stdout"), -1)
	if len(ids) == 0 {
		ts.Fatalf("no job id in %q", ts.ReadFile("stdout"))
	}
	ts.Setenv(args[0], ids[len(ids)-1])
}

// cut copies the first two thirds of a file.
func cut(ts *testscript.TestScript, _ bool, args []string) {
	if len(args) != 2 {
		ts.Fatalf("usage: cut FROM TO")
	}
	b, err := os.ReadFile(ts.MkAbs(args[0]))
	ts.Check(err)
	ts.Check(os.WriteFile(ts.MkAbs(args[1]), b[:len(b)*2/3], 0o644))
}

// resultRoot keeps the result root that the last command showed.
func resultRoot(ts *testscript.TestScript, _ bool, args []string) {
	root := regexp.MustCompile(`result root +([0-9a-f]{64})`).FindStringSubmatch(ts.ReadFile("stdout"))
	if len(args) != 1 || root == nil {
		ts.Fatalf("usage: resultroot VARIABLE, after a command that shows one; got %q", ts.ReadFile("stdout"))
	}
	ts.Setenv(args[0], root[1])
}

// accepted waits until so many tasks of a job are accepted, and fails if the job
// has ended by then.
func accepted(ts *testscript.TestScript, _ bool, args []string) {
	if len(args) != 2 {
		ts.Fatalf("usage: accepted JOB TASKS")
	}
	want, err := strconv.ParseUint(args[1], 10, 64)
	ts.Check(err)
	for end := time.Now().Add(slow.Patience); ; time.Sleep(50 * time.Millisecond) {
		var j protocol.JobView
		ts.Check(ts.Exec("sheaf", "job", "show", args[0], "--json"))
		ts.Check(json.Unmarshal([]byte(ts.ReadFile("stdout")), &j))
		switch {
		case j.State != "running" || time.Now().After(end):
			ts.Fatalf("job %s is %s, with %+v", args[0], j.State, j.Progress)
		case j.Progress != nil && j.Progress.Accepted >= want:
			return
		}
	}
}

// appears waits until a file is there, and not empty, that a program in the
// background makes.
func appears(ts *testscript.TestScript, _ bool, args []string) {
	if len(args) != 1 {
		ts.Fatalf("usage: appears FILE")
	}
	path := ts.MkAbs(args[0])
	for end := time.Now().Add(slow.Patience); ; time.Sleep(10 * time.Millisecond) {
		info, err := os.Stat(path)
		if err == nil && info.Size() > 0 {
			return
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) || time.Now().After(end) {
			ts.Fatalf("waiting for %s: %v", args[0], err)
		}
	}
}

// field keeps a field of the JSON that the last command printed in a variable;
// with a regular expression, the part of it that matches. A path such as list.0.name
// leads to one further inside.
func field(ts *testscript.TestScript, _ bool, args []string) {
	if len(args) < 2 || len(args) > 3 {
		ts.Fatalf("usage: field NAME VARIABLE [REGEXP]")
	}
	var at any
	ts.Check(json.Unmarshal([]byte(ts.ReadFile("stdout")), &at))
	for _, name := range strings.Split(args[0], ".") {
		switch inside := at.(type) {
		case map[string]any:
			at = inside[name]
		case []any:
			i, err := strconv.Atoi(name)
			ts.Check(err)
			at = inside[i]
		}
	}
	text, ok := at.(string)
	if !ok {
		ts.Fatalf("no text %q, but %v", args[0], at)
	}
	if len(args) == 3 {
		text = regexp.MustCompile(args[2]).FindString(text)
	}
	ts.Setenv(args[1], text)
}

// expand FROM TO copies a file, and fills in the script's variables.
func expandFile(ts *testscript.TestScript, _ bool, args []string) {
	ts.Check(os.WriteFile(ts.MkAbs(args[1]), []byte(os.Expand(ts.ReadFile(args[0]), ts.Getenv)), 0o644))
}
