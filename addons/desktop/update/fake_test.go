package update_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"aead.dev/minisign"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/supervise"
	"github.com/sheafgrid/sheaf/addons/desktop/update"
	"github.com/sheafgrid/sheaf/lab/slow"
	"github.com/sheafgrid/sheaf/lab/system"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// The programs of these tests are copies of the test binary with a line behind its end, which
// says what version each is and how it behaves:
//
//	good    a client that answers its owner
//	mute    one that starts and never answers
//	dies    one that ends at once
//	faints  one that answers once, and ends at the next question
//	once    one that works the first time only
//	crashes one in which every task fails
const mark = "\nsheaf-fake "

// exe ends the name of a program.
var exe = map[string]string{"windows": ".exe"}[runtime.GOOS]

func TestMain(m *testing.M) {
	self, err := os.ReadFile(os.Args[0])
	if err == nil {
		end := self[max(0, len(self)-100):]
		if i := bytes.LastIndex(end, []byte(mark)); i >= 0 {
			version, kind, _ := strings.Cut(string(end[i+len(mark):]), " ")
			self = nil
			os.Exit(fake(version, kind))
		}
	}
	self = nil
	os.Exit(m.Run())
}

// program is a file that runs as a version of sheaf.
func program(t *testing.T, version, kind string) []byte {
	t.Helper()
	b, err := os.ReadFile(os.Args[0])
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Appendf(b, "%s%s %s", mark, version, kind)
}

// fake is what a version does with its command line.
func fake(version, kind string) int {
	ctx, stop := signal.NotifyContext(supervise.Obey(context.Background()), syscall.SIGTERM)
	defer stop()
	var err error
	switch args := strings.Join(os.Args[1:], " "); {
	case args == "--check": // as the tray program
	case args == "version --json":
		fmt.Printf("{\"version\":%q}\n", version)
	case strings.HasPrefix(args, "client run --data "):
		err = fakeClient(ctx, os.Args[4], kind)
	case strings.HasPrefix(args, "task run ") && kind == "crashes":
		err = errors.New("the sandbox process died")
	case strings.HasPrefix(args, "task run "): // a module's result is its content
		var module []byte
		module, err = os.ReadFile(os.Args[3])
		fmt.Printf("%s\n", module)
	case strings.HasPrefix(args, "update "):
		err = fakeUpdate(ctx, os.Args[2], version)
	default:
		err = errors.New("wrong command line: " + args)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return 0
}

type idle struct{ control.Machine }

func (idle) Status() control.Status                       { return control.Status{} }
func (idle) Change(context.Context, control.Change) error { return nil }

type fainting struct {
	idle
	asked atomic.Bool
}

func (f *fainting) Status() control.Status {
	if f.asked.Swap(true) {
		fmt.Fprintln(os.Stderr, "it was too much")
		os.Exit(2)
	}
	return control.Status{}
}

func fakeClient(ctx context.Context, dir, kind string) error {
	been := filepath.Join(dir, "been-here")
	_, err := os.Stat(been)
	switch {
	case kind == "dies", kind == "once" && err == nil:
		return errors.New("the journal cannot be read")
	case kind == "mute":
		select {} // not even SIGTERM ends it
	}
	if os.Getenv(update.TrialMark) == "" {
		return errors.New("nobody starts it but to try it")
	}
	if kind == "once" {
		if err := os.WriteFile(been, nil, 0o600); err != nil {
			return err
		}
	}
	l, err := control.Listen(dir)
	if err != nil {
		return err
	}
	if kind == "faints" {
		return control.Serve(ctx, l, &fainting{})
	}
	return control.Serve(ctx, l, idle{})
}

// updater is that of the program at a path, whose client has its data in dir.
func updater(path, dir, version string) *update.Updater {
	v, err := protocol.ParseReleaseVersion(version)
	if err != nil {
		panic(err) // a mistake in a test
	}
	return &update.Updater{Dir: dir, Version: v, Program: update.At(path), Task: update.Task{Module: []byte("42"), Stdout: "42"}, Trial: &update.Trial{
		Args: []string{"client", "run", "--data", dir}, Within: slow.Patience, Lives: 200 * time.Millisecond,
		Answers: func(ctx context.Context) error {
			_, err := control.Ask(ctx, dir, nil)
			return err
		},
	}}
}

// fakeUpdate is sheaf client update, of the program that runs.
func fakeUpdate(ctx context.Context, dir, version string) error {
	self, err := update.Running()
	if err != nil {
		return err
	}
	_, err = updateNow(ctx, updater(self.Path(), dir, version))
	return err
}

func updateNow(ctx context.Context, u *update.Updater) (string, error) {
	found, err := u.Find(ctx)
	if err != nil || found == nil {
		return "", err
	}
	staged, err := u.Stage(ctx, found)
	if err != nil {
		return "", err
	}
	return staged.Take(ctx)
}

// release is a folder with a release, as a server sends it.
type release struct {
	*httptest.Server
	breaks bool // the line does, in the middle of a program
	files  map[string][]byte
	key    minisign.PublicKey
	sign   minisign.PrivateKey
}

// maxSmall is longer than a manifest, and shorter than a program.
const maxSmall = 64 << 10

// serve offers a version.
func serve(t *testing.T, version string, b []byte) *release {
	t.Helper()
	key, sign, err := minisign.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	r := &release{files: map[string][]byte{}, key: key, sign: sign}
	r.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		b, ok := r.files[strings.TrimPrefix(q.URL.Path, "/new/")]
		if !ok {
			http.NotFound(w, q)
			return
		}
		w.Header().Set("Content-Length", fmt.Sprint(len(b)))
		if r.breaks && len(b) > maxSmall {
			b = b[:len(b)/2] // then the server hangs up
		}
		_, _ = w.Write(b) // who asked has gone
	}))
	t.Cleanup(r.Close)
	r.offer(t, version, b)
	return r
}

// offer signs a version and puts it into the folder.
func (r *release) offer(t *testing.T, version string, b []byte) {
	t.Helper()
	v, err := protocol.ParseReleaseVersion(version)
	if err != nil {
		t.Fatal(err)
	}
	m := update.Manifest{Format: 1, Program: "sheaf", Version: v, Files: []update.File{
		{Platform: runtime.GOOS + "/" + runtime.GOARCH, Name: "sheaf-here", Size: int64(len(b)), SHA256: task.Digest(sha256.Sum256(b))},
		{Platform: "plan9/mips", Name: "sheaf-there", Size: 7, SHA256: task.Digest{1}},
	}}
	r.files["sheaf-here"] = b
	for _, name := range []string{update.GPUHelper, update.Licenses, update.Tray} {
		if b, ok := r.files[name]; ok {
			m.Companions = append(m.Companions, update.Companion{InstalledAs: name, File: update.File{Name: name, Size: int64(len(b)), SHA256: task.Sum(b)}})
		}
	}
	r.put(t, m)
}

func (r *release) put(t *testing.T, m update.Manifest) {
	t.Helper()
	b, err := json.Marshal(m)
	if err != nil {
		t.Fatal(err)
	}
	r.files[update.ManifestName], r.files[update.SignatureName] = b, minisign.Sign(r.sign, b)
}

// machine is one on which version 1.0.0 is installed, and whose owner knows a release.
func machine(t *testing.T, r *release) (u *update.Updater) {
	t.Helper()
	dir, bin := t.TempDir(), filepath.Join(t.TempDir(), "sheaf"+exe)
	if err := system.WriteProgram(bin, program(t, "1.0.0", "good")); err != nil {
		t.Fatal(err)
	}
	w := update.Wishes{From: r.URL + "/new", Key: r.key.String()}
	if err := w.Save(dir); err != nil {
		t.Fatal(err)
	}
	return updater(bin, dir, "1.0.0")
}

func quiet() *slog.Logger { return slog.New(slog.DiscardHandler) }

func seeded() *rand.Rand { return rand.New(rand.NewPCG(1, 2)) }
