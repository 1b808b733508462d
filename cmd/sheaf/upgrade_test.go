package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/lab/bench"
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

// reclaimBesideAnOldNode checks that an upgraded leader has all nodes reclaim space.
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
	if err := operator("operator", "storage", "--reclaim"); err != nil {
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
