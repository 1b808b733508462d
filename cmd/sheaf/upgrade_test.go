package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/examples"
	"github.com/sheafgrid/sheaf/lab/bench"
	"github.com/sheafgrid/sheaf/lab/kernels"
	"github.com/sheafgrid/sheaf/lab/processes"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// lastRelease is the program that an upgrade starts from; .ci/run tries each release.
var lastRelease = flag.String("released", "", "a program built from a release: upgrades begin there")

func releasedProgram(t *testing.T) string {
	t.Helper()
	if *lastRelease == "" {
		t.Skip("it takes a program of the last release: -released PATH")
	}
	return *lastRelease
}

// build makes the program, as it is or one version of the cluster ahead.
func build(t *testing.T, name string, flags ...string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	args := append(append([]string{"build", "-o", path}, flags...), ".")
	if out, err := exec.CommandContext(t.Context(), "go", args...).CombinedOutput(); err != nil {
		t.Fatalf("go %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return path
}

// clusterVersion is the cluster's, as a coordinator tells it.
func clusterVersion(b *bench.LoadedCluster, p *processes.Process) uint16 {
	v, err := b.Cluster.View(p.URL)
	if err != nil {
		return 0
	}
	return v.Version
}

// settledVersion is the version that a cluster comes to when it starts, one after the other.
func settledVersion(t *testing.T, b *bench.LoadedCluster) (version uint16) {
	t.Helper()
	since := time.Now()
	if err := b.WaitFor(t.Context(), time.Minute, "the cluster's version", func() bool {
		if v := clusterVersion(b, b.Coordinators[0]); v == 0 || v != version {
			version, since = v, time.Now()
		}
		return time.Since(since) > 3*time.Second
	}); err != nil {
		t.Fatal(err)
	}
	return version
}

// upgrade ends a coordinator and starts it again with another program.
func upgrade(t *testing.T, b *bench.LoadedCluster, p *processes.Process, program string) {
	t.Helper()
	interruptAndWait(p)
	b.Binary = program
	if err := b.Start(p); err != nil {
		t.Fatal(err)
	}
	err := b.UntilCaughtUp(t.Context(), p, time.Minute)
	if err == nil { // raft counts entries as applied that are on their way to the state
		err = b.WaitFor(t.Context(), time.Minute, p.Name+" to show the cluster", func() bool { return clusterVersion(b, p) > 0 })
	}
	if err != nil {
		t.Fatal(b.Explain(p, err))
	}
}

// Machines are upgraded one by one, under load: nothing is lost, old and new
// programs work together, there is a way back, and only when all are new does the
// cluster use what is new. From then on an old program is refused, by a message that
// says so.
func TestRollingUpgrade(t *testing.T) {
	needsLong(t)
	t.Run("from the last release", func(t *testing.T) { upgraded(t, releasedProgram(t), "") })
	t.Run("to the next version", func(t *testing.T) { upgraded(t, "", build(t, "sheaf-next", "-tags", "sheafnext,netgo,osusergo")) })
}

// upgraded upgrades a cluster under load; "" is this program.
func upgraded(t *testing.T, old, next string) {
	t.Helper()
	b := loadedBy(t, 2, old)
	self := filepath.Join(b.Dir, "sheaf")
	old, next = cmp.Or(old, self), cmp.Or(next, self)
	was, will := settledVersion(t, b), state.Newest
	if next != self {
		will++
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	end, ended := make(chan struct{}), make(chan error, 1)
	go func() { ended <- b.Load.Run(ctx, 500, end) }()

	upgrade(t, b, b.Coordinators[0], next)
	upgrade(t, b, b.Coordinators[1], next)
	upgrade(t, b, b.Coordinators[1], old) // there is a way back
	upgrade(t, b, b.Coordinators[1], next)
	for _, p := range b.Coordinators {
		if v := clusterVersion(b, p); v != was {
			t.Errorf("%s says that the cluster has version %d, while %s knows no more than %d", p.Name, v, b.Coordinators[2].Name, was)
		}
	}
	reclaimBesideAnOldNode(ctx, t, b)
	upgrade(t, b, b.Coordinators[2], next)
	for _, p := range b.Coordinators {
		if err := b.WaitFor(ctx, time.Minute, fmt.Sprintf("%s to have version %d", p.Name, will), func() bool { return clusterVersion(b, p) == will }); err != nil {
			t.Fatal(b.Explain(p, err))
		}
	}
	close(end)
	if err := <-ended; err != nil {
		t.Fatal(err)
	}
	if err := b.Settle(ctx); err != nil {
		t.Fatal(err)
	}
	if !b.Ok() {
		t.Errorf("not everything is accounted for: %+v, %q", b.Account, b.Problems)
	}
	t.Logf("%+v", b.Account)
	if will > was {
		tooOld(ctx, t, b, old, next)
	}
}

// reclaimBesideAnOldNode checks that the two upgraded nodes can reclaim space, whether or not n3 can.
func reclaimBesideAnOldNode(ctx context.Context, t *testing.T, b *bench.LoadedCluster) {
	t.Helper()
	leader := b.Coordinators[0]
	operator := func(args ...string) error {
		_, err := b.Command(ctx, append(args, "--server", leader.URL, "--account", filepath.Join(b.Dir, "n1", "operator.key"))...)
		return err
	}
	if err := b.WaitFor(ctx, time.Minute, "an upgraded leader", func() bool {
		return operator("operator", "transfer", leader.Name) == nil && b.Leader() == leader
	}); err != nil {
		t.Fatal(err)
	}
	err := operator("operator", "storage", "--reclaim")
	if err != nil && (strings.Count(err.Error(), "did not finish") != 1 || !strings.Contains(err.Error(), "n3 did not finish")) {
		t.Error(err)
	}
}

// tooOld starts a coordinator with a program that does not know the cluster's version.
func tooOld(ctx context.Context, t *testing.T, b *bench.LoadedCluster, old, next string) {
	t.Helper()
	late := b.Coordinators[0]
	interruptAndWait(late)
	b.Binary = old
	if err := b.Start(late); err != nil {
		t.Fatal(err)
	}
	select {
	case <-late.Done:
	case <-ctx.Done():
		t.Fatal("the old program runs in the new cluster")
	}
	if words := processes.LastWords(late.Log); !strings.Contains(words, "newer") && !strings.Contains(words, "which this program does not know") {
		t.Errorf("the old program ended with %q", words)
	} else {
		t.Log(words)
	}
	upgrade(t, b, late, next)
	if equal, _, err := b.SameState(ctx); err != nil || !equal {
		t.Errorf("the states are equal: %v, %v", equal, err)
	}
}

// volunteersJob is done by real volunteers within seconds.
const volunteersJob = "examples/means/job.yaml"

// done waits until a job is, and returns its root.
func done(t *testing.T, f *processes.Cluster, job task.JobID) (root task.Digest) {
	t.Helper()
	var v protocol.JobView
	if err := f.WaitFor(t.Context(), 2*time.Minute, "job "+job.String()+" to be done", func() bool {
		return f.Any(protocol.JobPath(job), &v) == nil && v.State != "running"
	}); err != nil {
		t.Fatal(err)
	}
	return v.ResultRoot
}

// productsJob writes a job that clients of the first release cannot run, and that needs three accounts.
func productsJob(t *testing.T) string {
	t.Helper()
	const job = `{project: products, program: products.wasm, args: [sheaf, f32, "64", "{to}"], split: {range: {from: 0, to: 4, step: 1}}, check: {replicate: 3}}`
	dir := t.TempDir()
	if err := errors.Join(os.WriteFile(filepath.Join(dir, "job.yaml"), []byte(job), 0o600), os.WriteFile(filepath.Join(dir, "products.wasm"), kernels.Products(), 0o600)); err != nil {
		t.Fatal(err)
	}
	return dir
}

// opensFilesJob writes a job whose program would get contract w2 where the cluster has it, and that needs three accounts.
func opensFilesJob(t *testing.T) string {
	t.Helper()
	program, err := filepath.Abs("../../internal/sandbox/testdata/ported.wasm")
	if err != nil {
		t.Fatal(err)
	}
	job := fmt.Sprintf(`{project: ported, program: %q, split: {range: {to: 1, step: 1}}, check: {replicate: 3}}`, program)
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "job.yaml"), []byte(job), 0o600); err != nil {
		t.Fatal(err)
	}
	return dir
}

// Volunteers, publishers and coordinators of the last release and of this one work with each
// other, and what the old programs wrote opens in the new ones.
func TestOldAndNewProgramsMeet(t *testing.T) {
	needsLong(t)
	old := releasedProgram(t)
	a := &app{Context: t.Context(), Stdout: io.Discard, Stderr: io.Discard, JSON: true}
	f, end, err := processes.Temporary(a, t.TempDir(), "sheaf-meet-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(end)
	self := filepath.Join(f.Dir, "sheaf")
	if err := errors.Join(os.Rename(f.Binary, self), os.CopyFS(filepath.Join(f.Dir, "examples"), examples.Files())); err != nil {
		t.Fatal(err)
	}
	as := func(program string, args ...string) {
		t.Helper()
		f.Binary = program
		if last, err := f.Command(t.Context(), args...); err != nil {
			t.Errorf("%v\n%s", err, last)
		}
	}
	submitFile := func(file, program string, by *processes.Process) task.JobID {
		t.Helper()
		f.Binary = program
		args := []string{"job", "submit", file, "--json", "--server", by.URL, "--account", "publisher.key"}
		if program == self { // releases have no private jobs
			args = append(args, "--public")
		}
		last, err := f.Command(t.Context(), args...)
		var v struct{ Job task.JobID }
		if err != nil || json.Unmarshal(last, &v) != nil {
			t.Fatalf("%v: %s", err, last)
		}
		return v.Job
	}
	// Releases do not know the key columns, which this program must leave out until the cluster has version 4.
	named, _ := os.ReadFile(filepath.Join(f.Dir, volunteersJob))
	unnamed, _, _ := strings.Cut(string(named), "columns:")
	unnamed = strings.Replace(unnamed, "\npublic:", "\n# public:", 1) // their jobs are public anyway
	jobFiles := map[string]string{self: volunteersJob, old: "examples/means/released.yaml"}
	if err := os.WriteFile(filepath.Join(f.Dir, jobFiles[old]), []byte(unnamed), 0o600); err != nil {
		t.Fatal(err)
	}
	submit := func(program string, by *processes.Process) task.JobID {
		return submitFile(jobFiles[program], program, by)
	}
	turn := func(p *processes.Process, program string) {
		t.Helper()
		interruptAndWait(p)
		as(self, "operator", "restore", p.Name, "--data", t.TempDir(), "--fork") // as the previous program left it
		f.Binary = program
		if err := f.Start(p); err != nil {
			t.Fatal(err)
		}
		if err := f.UntilCaughtUp(t.Context(), p, time.Minute); err != nil {
			t.Fatal(f.Explain(p, err))
		}
	}

	f.Binary = old
	if err := f.AddCoordinators(t.Context(), 3); err != nil {
		t.Fatal(err)
	}
	first, second, third := f.Coordinators[0], f.Coordinators[1], f.Coordinators[2]
	for i, program := range []string{old, old, self} {
		f.Binary = program
		if _, err := f.AddClient(fmt.Sprint("v", i+1), "--cores", "1"); err != nil {
			t.Fatal(err)
		}
	}
	before := submit(old, first)
	root := done(t, f, before)
	oldCluster, err := f.View(first.URL)
	if err != nil {
		t.Fatal(err)
	}
	oldHasProducts := oldCluster.Version >= 2 // they came with the same release
	operator, servers := filepath.Join("n1", "operator.key"), strings.Join(f.URLs(), ",")
	as(old, "job", "fetch", before.String(), "--out", "fetched", "--server", servers, "--account", "publisher.key")
	as(old, "operator", "backup", "old.backup", "--account", operator, "--server", servers)

	show := exec.CommandContext(t.Context(), self, "job", "show", before.String(), "--server", servers, "--account", "publisher.key")
	show.Dir = f.Dir
	if out, err := show.CombinedOutput(); err != nil || strings.Contains(string(out), "sheaf: ") {
		t.Errorf("job show asks an old cluster for something new: %v: %s", err, out)
	}

	done(t, f, submitFile(opensFilesJob(t), self, first))

	var jobs []task.JobID
	turn(first, self)
	jobs = append(jobs, submit(old, first), submit(self, second))
	turn(second, self)
	turn(first, old) // there is a way back
	jobs = append(jobs, submit(self, first), submit(old, second))
	turn(first, self)
	turn(third, self)
	products := submitFile(productsJob(t), self, third)
	// Both old clients must hear before either is upgraded: two new clients are a majority, and end the job.
	for _, c := range f.Clients[:2] {
		var status []byte
		if err := f.WaitFor(t.Context(), time.Minute, c.Name+" to hear that it is too old for matrix products", func() bool {
			if oldHasProducts {
				return true
			}
			status, _ = exec.CommandContext(t.Context(), old, "client", "status", "--data", filepath.Join(f.Dir, c.Name)).Output()
			return strings.Contains(string(status), string(task.ReasonOutdated))
		}); err != nil {
			t.Errorf("%v; its status is:\n%s", f.Explain(c, err), status)
		}
	}
	for _, c := range f.Clients[:2] { // in their folders, too
		interruptAndWait(c)
		f.Binary = self
		if err := f.Start(c); err != nil {
			t.Fatal(err)
		}
	}
	if done(t, f, products).IsZero() {
		t.Error("the job with matrix products has no root")
	}
	jobs = append(jobs, submit(old, third))
	for i, job := range jobs {
		if got := done(t, f, job); got != root {
			t.Errorf("job %d has the root %s, want %s", i, got, root)
		}
		as([]string{old, self}[i%2], "job", "fetch", job.String(), "--out", fmt.Sprint("fetched", i), "--server", servers, "--account", "publisher.key")
	}
	if equal, _, err := f.SameState(t.Context()); err != nil || !equal {
		t.Errorf("the states are equal: %v, %v", equal, err)
	}
	// Old commands wait, too, for a cluster of which one coordinator has come back so far.
	for _, p := range f.Coordinators {
		interruptAndWait(p)
	}
	f.Binary = self
	if err := f.Start(first); err != nil {
		t.Fatal(err)
	}
	back := make(chan error, 1)
	go func() {
		time.Sleep(2 * time.Second)
		back <- errors.Join(f.Start(second), f.Start(third))
	}()
	list := exec.CommandContext(t.Context(), old, "job", "list", "--server", first.URL, "--account", "publisher.key")
	list.Dir = f.Dir
	if out, err := list.CombinedOutput(); err != nil || !strings.Contains(string(out), before.String()) {
		t.Errorf("%v: %s", err, out)
	}
	if err := <-back; err != nil {
		t.Fatal(err)
	}
	as(self, "verify", "fetched")
	as(self, "job", "fetch", before.String(), "--out", "fetched", "--server", servers, "--account", "publisher.key") // again, over it
	as(self, "verify", "fetched0")
	as(self, "verify", "fetched1")
	as(self, "operator", "restore", "old.backup", "--data", "restored", "--fork")
	as(self, "operator", "fsck", "restored")
	for _, c := range f.Clients {
		if !c.Running() {
			t.Errorf("%s has ended: %s", c.Name, processes.LastWords(c.Log))
		}
	}
}
