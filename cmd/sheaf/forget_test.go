package main

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/addons/mirror"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/cmd/sheaf/fullnode"
	"github.com/sheafgrid/sheaf/coordinator"
	"github.com/sheafgrid/sheaf/coordinator/admin"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/lab/kernels"
	"github.com/sheafgrid/sheaf/lab/processes"
	"github.com/sheafgrid/sheaf/lab/s3test"
	"github.com/sheafgrid/sheaf/lab/storagetest"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

var forgetSize = flag.Int("forget-mb", 0, "megabytes of jobs that three coordinators store and forget; the disk needs three times as much, and 2 GB")

const (
	megabyte = 1_000_000
	// dayLater is the file whose existence moves the clock of coordinatorWithClock a day and an hour on.
	dayLater = "a-day-later"
	// withClock is the name under which this program is coordinatorWithClock.
	withClock = "sheaf-with-clock"
)

// coordinatorWithClock is sheaf coordinator, with the flags that processes.Cluster gives it. Blobs stay for a day after
// their upload, and no test can wait for that.
func coordinatorWithClock() {
	var ahead atomic.Int64
	began := time.Now()
	cfg := coordinator.Config{Addons: fullnode.Addons{}, Logger: slog.Default(), Now: func() int64 { return time.Since(began).Milliseconds() + ahead.Load() }}
	flags := flag.NewFlagSet(withClock, flag.ExitOnError)
	for name, into := range map[string]*string{"data": &cfg.Dir, "name": (*string)(&cfg.Name), "listen": &cfg.Listen, "raft": &cfg.Raft, "join": &cfg.Join} {
		flags.StringVar(into, name, "", "")
	}
	first := flags.Bool("bootstrap", false, "")
	err := flags.Parse(os.Args[2:])
	if *first {
		cfg.Bootstrap, err = admin.Bootstrap(cfg.Dir, nil)
	}
	go func() {
		for _, err := os.Stat(dayLater); err != nil; _, err = os.Stat(dayLater) {
			time.Sleep(100 * time.Millisecond)
		}
		ahead.Store((25 * time.Hour).Milliseconds())
	}()
	ctx, stop := cli.RootContext()
	defer stop()
	var node *coordinator.Coordinator
	if err == nil {
		node, err = coordinator.Open(ctx, cfg)
	}
	if err == nil {
		err = node.Run(ctx)
	}
	if err != nil {
		slog.Error("the coordinator ends", "error", err)
	}
}

// filled is a cluster of real processes whose disks are being filled. Its methods end the test where something fails.
type filled struct {
	*processes.Cluster
	t    *testing.T
	jobs []task.JobID
}

func (f *filled) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

// become chooses what further processes are: this program goes by the name of its file (TestMain).
func (f *filled) become(name string) {
	f.must(os.Link(f.Binary, filepath.Join(f.Dir, name)))
	f.Binary = filepath.Join(f.Dir, name)
}

func (f *filled) sheaf(args ...string) {
	f.t.Helper()
	_, err := f.Command(f.t.Context(), append(args, "--server", strings.Join(f.URLs(), ","), "--account", "scientist.key")...)
	f.must(err)
}

// run runs a job whose tasks each print some KiB, with an input of some bytes, until all of it is sealed.
func (f *filled) run(tasks, kib, input int64) {
	seed := len(f.jobs)
	job := fmt.Sprintf("program: noise.wasm\nargs: [%d]\nsplit: {range: {to: %d, step: 1}}\ncheck: {replicate: 1}\nseed: %d\nlimits: {memory: 1MiB, output: 8MiB}\n", kib<<10, tasks, seed)
	if input > 0 {
		file, err := os.Create(filepath.Join(f.Dir, "input"))
		f.must(err)
		_, err = io.CopyN(file, rand.NewChaCha8([32]byte{byte(seed)}), input)
		f.must(errors.Join(err, file.Close()))
		defer os.Remove(file.Name())
		job += "inputs: [input]\n"
	}
	f.must(os.WriteFile(filepath.Join(f.Dir, "job.yaml"), []byte(job), 0o644))
	id, err := f.SubmitJob(f.t.Context(), "job.yaml", "scientist.key")
	f.must(err)
	f.jobs = append(f.jobs, id)
	var v protocol.JobView
	f.must(f.WaitFor(f.t.Context(), time.Hour, "a job to be sealed", func() bool {
		time.Sleep(200 * time.Millisecond)
		return f.Any(protocol.JobPath(id), &v) == nil && !v.Levels[0].Evidence.IsZero()
	}))
	if bad := v.ErrorsText(func(n int) string { return fmt.Sprint(n) }); bad != "" {
		f.t.Fatalf("job %s has %s", id, bad)
	}
}

// backlogsAreEmpty reports whether no coordinator has a blob left to copy to another.
func (f *filled) backlogsAreEmpty() bool {
	for _, url := range f.URLs() {
		res, err := http.Get(url + "/metrics")
		f.must(err)
		text, err := io.ReadAll(res.Body)
		f.must(errors.Join(err, res.Body.Close()))
		if !bytes.Contains(text, []byte("\nsheaf_blob_backlog 0\n")) {
			return false
		}
	}
	return true
}

// disks is the bytes of all files in a folder of all coordinators' data folders.
func (f *filled) disks(folder string) (bytes int64) {
	for _, p := range f.Coordinators {
		size, err := fsutil.Size(filepath.Join(f.Dir, p.Name, folder))
		f.must(err)
		bytes += size
	}
	return bytes
}

func (f *filled) show(when string) {
	line := fmt.Sprintf("%-18s %9.1f MB:", when, float64(f.disks(""))/megabyte)
	for _, folder := range []string{"blobs", "outputs", "segments", "uploads", "raft"} {
		line += fmt.Sprintf("  %s %.1f", folder, float64(f.disks(folder))/megabyte)
	}
	fmt.Fprintln(f.t.Output(), line)
}

// Three coordinators store jobs and forget them a day later. Then their data folders together hold at most 100 MB more
// than when they were empty, and a small job that was not forgotten is whole. 60 % of the bytes are inputs of up to
// 500 MB, 35 % outputs of 1 MiB, and 5 % outputs of 48 KiB, which go through segments into packs.
func TestDisksAfterForgetting(t *testing.T) {
	if *forgetSize < 100 {
		t.Skip("give a size of 100 or more with -forget-mb")
	}
	c, end, err := processes.Temporary(&app{Context: t.Context(), Stdout: io.Discard, Stderr: io.Discard}, t.TempDir(), "sheaf-forget-")
	if err != nil {
		t.Fatal(err)
	}
	defer end()
	f, size := &filled{Cluster: c, t: t}, int64(*forgetSize)*megabyte
	f.must(os.WriteFile(filepath.Join(f.Dir, "noise.wasm"), kernels.Noise(), 0o644))
	f.become(withClock)
	f.must(f.AddCoordinators(t.Context(), 3))
	f.become("sheaf")
	empty := f.disks("")
	f.show("empty")

	volunteer, err := f.AddClient("volunteer", "--cores", "2", "--page", "off")
	f.must(err)
	f.run(3, 1, 0)
	f.run(size/20/(48<<10), 48, 0)
	f.run(size*35/100/(1<<20), 1024, 0)
	for left := size * 6 / 10; left > 0; left -= 500 * megabyte {
		f.run(1, 1, min(left, 500*megabyte))
	}
	volunteer.Kill()
	f.sheaf("job", "fetch", f.jobs[len(f.jobs)-1].String(), "--out", "earlier")
	f.show(fmt.Sprintf("jobs of %d MB", *forgetSize))
	if stored := f.disks("") - empty; stored < 2*size {
		t.Fatalf("the disks hold %d bytes of jobs, which is not even two copies", stored)
	}

	// A late copy of an output counts as its use, and would keep the output for another day.
	f.must(f.WaitFor(t.Context(), 5*time.Minute, "the last copies to be made", f.backlogsAreEmpty))
	f.must(os.WriteFile(filepath.Join(f.Dir, dayLater), nil, 0o644))
	time.Sleep(time.Second)
	began := time.Now()
	for _, id := range f.jobs[1:] {
		f.sheaf("job", "forget", id.String(), "--yes")
	}
	err = f.WaitFor(t.Context(), 10*time.Minute, "the blobs to go", func() bool {
		time.Sleep(time.Second)
		return f.disks("blobs")+f.disks("outputs")+f.disks("segments") < 15*megabyte
	})
	f.show("forgotten")
	above := f.disks("") - empty
	fmt.Fprintf(t.Output(), "%.1f MB above the empty cluster, %.0f s after the first sheaf job forget\n", float64(above)/megabyte, time.Since(began).Seconds())
	if f.must(err); above > 100*megabyte {
		t.Error("want 100 MB at most")
	}
	f.sheaf("job", "fetch", f.jobs[0].String(), "--out", "kept")
	f.sheaf("log", "verify", "--sheaves")
	_, err = f.Command(t.Context(), "verify", "earlier")
	f.must(err)
}

// The input and the program of a forgotten job leave a bucket, and a mirror.
func TestForgottenJobsLeaveBucketAndMirror(t *testing.T) {
	server, dir := s3test.Start(t), t.TempDir()
	n := startBucketNode(t, server, filepath.Join(dir, "n1"), 0)
	defer func() { n.end() }()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	sheaf := func(args ...string) {
		t.Helper()
		var out bytes.Buffer
		if run(t.Context(), append(args, "--server", "http://"+n.address, "--account", filepath.Join(dir, "account.key")), nil, &out, &out) != 0 {
			t.Fatalf("sheaf %s: %s", args, &out)
		}
	}
	t.Setenv("XDG_DATA_HOME", dir)
	t.Setenv("XDG_CACHE_HOME", dir)
	input := storagetest.Random(5<<20, 1)
	must(errors.Join(os.WriteFile(filepath.Join(dir, "input"), input, 0o644), os.WriteFile(filepath.Join(dir, "noise.wasm"), kernels.Noise(), 0o644),
		os.WriteFile(filepath.Join(dir, "job.yaml"), []byte("name: noise\nprogram: noise.wasm\ninputs: [input]\nsplit: {range: {to: 1, step: 1}}\n"), 0o644)))
	sheaf("job", "submit", dir, "--public")
	m, err := mirror.Open(mirror.Config{
		Dir: filepath.Join(dir, "mirror"), Space: mirror.MinSpace, Source: mirror.NewCluster(n.remote(&counting{bytes: map[string]int64{}})), Logger: slog.New(slog.DiscardHandler),
	})
	must(err)
	defer m.Close()
	for got := (&httptest.ResponseRecorder{}); got.Code != http.StatusOK; { // a slow download is not waited for
		got = httptest.NewRecorder()
		m.ServeHTTP(got, httptest.NewRequest(http.MethodGet, protocol.PathBlobs+task.Sum(input).String(), nil))
	}
	daysLater := func(days int) (inBucket, inMirror int64) {
		for range days {
			n.ahead.Add((26 * time.Hour).Milliseconds())
			must(errors.Join(n.CollectBlobs(t.Context()), m.Prune(t.Context())))
		}
		inBucket, err := fsutil.Size(server.File(n.Info().Cluster.String()))
		status, other := m.Status()
		must(errors.Join(err, other))
		return inBucket, status.Blobs
	}
	if inBucket, inMirror := daysLater(3); inBucket < int64(len(input)) || inMirror != 1 {
		t.Fatalf("while the job runs, the bucket has %d bytes and the mirror %d blobs", inBucket, inMirror)
	}
	sheaf("job", "cancel", "noise")
	sheaf("job", "forget", "noise", "--yes")
	if inBucket, inMirror := daysLater(3); inBucket != 0 || inMirror != 0 {
		t.Errorf("three days after it was forgotten, the bucket has %d bytes and the mirror %d blobs", inBucket, inMirror)
	}
}
