package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/addons/backup"
	"github.com/sheafgrid/sheaf/addons/backup/backupfile"
	"github.com/sheafgrid/sheaf/coordinator/admin"
	"github.com/sheafgrid/sheaf/internal/integrity/identity"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/lab/bench"
	"github.com/sheafgrid/sheaf/lab/freeport"
	"github.com/sheafgrid/sheaf/lab/processes"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/account"
)

// loaded is a cluster of three real processes with simulated hosts that compute.
func loaded(t *testing.T, replicate int) *bench.LoadedCluster { return loadedBy(t, replicate, "") }

// loadedBy is the same with coordinators of another program; "": of this one.
func loadedBy(t *testing.T, replicate int, program string) *bench.LoadedCluster {
	t.Helper()
	if testing.Short() {
		t.Skip("too slow for -short")
	}
	a := &app{Context: t.Context(), Stdout: io.Discard, Stderr: io.Discard, JSON: true}
	b, done, err := bench.NewLoadedCluster(a, bench.LoadFlags{Nodes: 3, Replicate: replicate, Hosts: 32, Dir: t.TempDir()}, 128)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(done)
	// By that name the copy of this test is the program.
	copied := b.Binary
	b.Binary = filepath.Join(b.Dir, "sheaf")
	if err := os.Rename(copied, b.Binary); err != nil {
		t.Fatal(err)
	}
	b.Binary = cmp.Or(program, b.Binary)
	if program == "" { // upgrades are tested with the default timing
		b.NodeFlags = []string{"--timing", "lan"}
	}
	if err := b.Prepare(t.Context()); err != nil {
		t.Fatal(err)
	}
	return b
}

// compute lets the hosts go on until stop is called.
func compute(t *testing.T, b *bench.LoadedCluster) (stop func()) {
	t.Helper()
	end, ended := make(chan struct{}), make(chan error, 1)
	go func() { ended <- b.Load.Run(t.Context(), 0, end) }()
	return func() {
		close(end)
		if err := <-ended; err != nil {
			t.Fatal(err)
		}
	}
}

// sealedChunks waits until so many chunks of the job are sealed.
func sealedChunks(t *testing.T, b *bench.LoadedCluster, n uint64) {
	t.Helper()
	var j protocol.JobView
	if err := b.WaitFor(t.Context(), time.Minute, "chunks to be sealed", func() bool {
		return b.Any(protocol.JobPath(b.Jobs[0]), &j) == nil && j.Levels[0].Sealed >= n*4096
	}); err != nil {
		t.Fatal(err)
	}
}

// checked runs sheaf operator fsck.
func checked(t *testing.T, b *bench.LoadedCluster, path string) (ok bool, v struct {
	Digest  string   `json:"state_digest"`
	Index   uint64   `json:"index"`
	Missing int      `json:"missing"`
	Damage  []string `json:"damage"`
	Error   string   `json:"error"`
},
) {
	t.Helper()
	last, err := b.Command(t.Context(), "operator", "fsck", path, "--json")
	if e := json.Unmarshal(last, &v); e != nil || v.Error != "" {
		t.Fatalf("fsck %s: %s, %v", path, last, err)
	}
	return err == nil, v
}

// Under as much load as the cluster takes, chunks are sealed, and small outputs
// packed and dropped, all the time while a backup is taken.
func TestBackupUnderLoadIsWhole(t *testing.T) {
	needsLong(t)
	b := loaded(t, 2)
	stop := compute(t, b)
	sealedChunks(t, b, 3)
	operator := filepath.Join(b.Dir, "n1", "operator.key")
	before := b.Load.Counts().Accepted
	last, err := b.Command(t.Context(), "operator", "backup", "all.backup", "--json", "--account", operator, "--server", strings.Join(b.URLs(), ","))
	if err != nil {
		t.Fatal(err)
	}
	during := b.Load.Counts().Accepted - before
	stop()
	t.Logf("%s", last)
	t.Logf("%d results were accepted meanwhile", during)
	if during < 1000 {
		t.Errorf("%d results were accepted while the backup was taken: that is no load", during)
	}
	if _, err := b.Command(t.Context(), "operator", "restore", "all.backup", "--data", "r", "--fork", "--json"); err != nil {
		t.Fatal(err)
	}
	if ok, v := checked(t, b, "r"); !ok || v.Missing > 0 {
		t.Errorf("the restored folder: %+v", v)
	}
}

// flipIn changes one bit in the middle of what is written in a file.
func flipIn(t *testing.T, path string) {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	n := len(bytes.TrimRight(b, "\x00"))
	at := n / 2
	if strings.HasSuffix(path, ".volume") {
		at = n - 100 // in the last blob; the middle may be padding
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteAt([]byte{b[at] ^ 1}, int64(at)); err != nil {
		t.Fatal(err)
	}
}

// filesIn are the files of a data folder that a pattern names.
func filesIn(t *testing.T, b *bench.LoadedCluster, patterns ...string) (all []string) {
	t.Helper()
	for _, p := range patterns {
		found, err := filepath.Glob(filepath.Join(b.Dir, filepath.FromSlash(p)))
		if err != nil || len(found) == 0 {
			t.Fatalf("%s: %v, %v", p, found, err)
		}
		all = append(all, found...)
	}
	return all
}

// One bit that flipped in a program, a sheaf, a pack or a segment is named with
// its file, and repaired from a peer when the blob is read. One in the log is
// named, the node does not start with it, and another takes its place.
func TestFlippedBitsAreNamedAndRepaired(t *testing.T) {
	needsLong(t)
	b := loaded(t, 1) // else an output stands in the segments twice, and one is enough
	stop := compute(t, b)
	sealedChunks(t, b, 2)
	stop()
	if equal, _, err := b.SameState(t.Context()); err != nil || !equal {
		t.Fatalf("equal %v, %v", equal, err)
	}
	lost, worn := b.Coordinators[1], b.Coordinators[2]
	// A busy leader sends small outputs to just a majority, so one node may have no segment to damage.
	if found, _ := filepath.Glob(filepath.Join(b.Dir, worn.Name, "segments", "*.segment")); len(found) == 0 {
		lost, worn = worn, lost
	}
	if lost == b.Leader() || worn == b.Leader() {
		t.Log("the leader is one of them; the others elect another")
	}
	interruptAndWait(worn)
	ok, healthy := checked(t, b, worn.Name)
	if !ok {
		t.Fatalf("an undamaged folder: %+v", healthy)
	}

	flipped := filesIn(t, b, worn.Name+"/blobs/*/*.blob", worn.Name+"/outputs/volumes/*.volume", worn.Name+"/segments/*.segment")
	for _, path := range flipped {
		flipIn(t, path)
	}
	if ok, v := checked(t, b, worn.Name); ok || len(v.Damage) < len(flipped) {
		t.Fatalf("%d files were damaged, fsck says %v, %+v", len(flipped), ok, v)
	} else {
		for _, path := range flipped {
			if !strings.Contains(strings.Join(v.Damage, "\n"), path) {
				t.Errorf("%s is damaged and not named in %q", path, v.Damage)
			}
		}
	}
	if err := b.Start(worn); err != nil {
		t.Fatal(err)
	}
	readAllThrough(t, b, worn)
	packedLeaves(t, b, flipped)
	interruptAndWait(worn)
	if ok, v := checked(t, b, worn.Name); !ok {
		t.Errorf("after everything was read there: %q", v.Damage)
	}
	if err := b.Start(worn); err != nil {
		t.Fatal(err)
	}
	replaceDamaged(t, b, lost)
}

// packedLeaves waits until outputs that are in packs have left the files in which
// they came: nobody reads them there, so nothing repairs them. A file in which most
// outputs are not packed yet stays.
func packedLeaves(t *testing.T, b *bench.LoadedCluster, files []string) {
	t.Helper()
	if err := b.WaitFor(t.Context(), 15*time.Second, "files of packed outputs to go", func() bool {
		return !slices.ContainsFunc(files, func(path string) bool {
			_, err := os.Stat(path)
			return err == nil && strings.HasSuffix(path, ".segment")
		})
	}); err != nil {
		t.Log(err)
	}
}

func interruptAndWait(p *processes.Process) {
	processes.Interrupt(p.Cmd.Process)
	<-p.Done
}

// readAllThrough reads everything that the cluster needs through one coordinator,
// as a backup does.
func readAllThrough(t *testing.T, b *bench.LoadedCluster, p *processes.Process) {
	t.Helper()
	key, err := identity.Load(filepath.Join(b.Dir, "n1", "operator.key"), identity.Account)
	if err != nil {
		t.Fatal(err)
	}
	r, err := remote.Open(remote.Config{
		URLs: []string{p.URL}, Patience: time.Minute, Random: remote.NewRandom(), Logger: slog.New(slog.DiscardHandler), Transport: onlyTo{p.URL},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(100 * time.Millisecond) {
		_, err := r.Cluster(t.Context())
		if err == nil {
			break
		}
		if !errors.Is(err, remote.ErrUnreachable) || time.Now().After(deadline) {
			t.Fatal(err)
		}
	}
	if _, err := backupfile.Take(t.Context(), backup.Source{Client: admin.New(account.New(r, key))}, filepath.Join(b.Dir, "through.backup"), nil); err != nil {
		t.Fatal(err)
	}
}

// onlyTo reaches one coordinator and nobody else.
type onlyTo struct{ url string }

// RoundTrip sends a request, if it is for that coordinator.
func (o onlyTo) RoundTrip(r *http.Request) (*http.Response, error) {
	if "http://"+r.URL.Host != o.url {
		return nil, fmt.Errorf("dial %s: connection refused", r.URL.Host)
	}
	return http.DefaultTransport.RoundTrip(r)
}

// replaceDamaged damages a coordinator's log and lets another take its place.
func replaceDamaged(t *testing.T, b *bench.LoadedCluster, p *processes.Process) {
	t.Helper()
	p.Kill()
	path := filesIn(t, b, p.Name+"/raft/log/*.wal")[0]
	flipIn(t, path)
	if ok, v := checked(t, b, p.Name); ok || !strings.Contains(strings.Join(v.Damage, "\n"), path) {
		t.Errorf("%s is damaged, fsck says %v, %q", path, ok, v.Damage)
	}
	if err := b.Start(p); err != nil {
		t.Fatal(err)
	}
	select {
	case <-p.Done:
	case <-time.After(time.Minute):
		t.Fatal("it runs on a damaged log")
	}
	if words := processes.LastWords(p.Log); !strings.Contains(words, path) || !strings.Contains(words, "damaged") {
		t.Errorf("it ended with %q, want that %s is damaged", words, path)
	}
	ports, err := freeport.Loopback(2)
	if err != nil {
		t.Fatal(err)
	}
	next := &processes.Process{Name: "n4", URL: fmt.Sprintf("http://127.0.0.1:%d", ports[0])}
	next.Args = []string{
		"coordinator", "--data", filepath.Join(b.Dir, "n4"), "--name", "n4", "--listen", fmt.Sprintf("127.0.0.1:%d", ports[0]),
		"--raft", fmt.Sprintf("127.0.0.1:%d", ports[1]), "--join", b.Coordinators[0].URL, "--replace", p.Name,
	}
	b.Coordinators[slices.Index(b.Coordinators, p)] = next
	if err := b.Start(next); err != nil {
		t.Fatal(err)
	}
	if err := b.WaitFor(t.Context(), time.Minute, "n4 to be a member", func() bool {
		v, err := b.Cluster.View(next.URL)
		return err == nil && len(v.Members) == 3 && strings.Contains(fmt.Sprint(v.Members), "n4")
	}); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if equal, _, err := b.SameState(ctx); err != nil || !equal {
		t.Errorf("the states are equal: %v, %v", equal, err)
	}
}

// Hosts that went on after the backup, and hold attempts that it does not know,
// work on for the cluster that goes on from it: they are told what is gone, and
// every invariant of the ledger holds (C1).
func TestHostsWorkOnAfterARestore(t *testing.T) {
	needsLong(t)
	b := loaded(t, 2)
	stop := compute(t, b)
	sealedChunks(t, b, 1)
	operator := filepath.Join(b.Dir, "n1", "operator.key")
	if _, err := b.Command(t.Context(), "operator", "backup", "all.backup", "--json", "--account", operator, "--server", strings.Join(b.URLs(), ",")); err != nil {
		t.Fatal(err)
	}
	since := b.Load.Counts().Accepted
	reports := func(more uint64) {
		t.Helper()
		if err := b.WaitFor(t.Context(), time.Minute, "reports to be accepted", func() bool { return b.Load.Counts().Accepted >= since+more }); err != nil {
			t.Fatal(err)
		}
	}
	reports(20_000)
	first := b.Coordinators[0]
	for _, p := range b.Coordinators {
		p.Kill()
	}
	if _, err := b.Command(t.Context(), "operator", "restore", "all.backup", "--data", "r", "--json"); err != nil {
		t.Fatal(err)
	}
	next := &processes.Process{Name: "r", URL: first.URL}
	listen := strings.TrimPrefix(first.URL, "http://")
	next.Args = []string{"coordinator", "--data", filepath.Join(b.Dir, "r"), "--listen", listen}
	b.Coordinators = []*processes.Process{next}
	since = b.Load.Counts().Accepted
	if err := b.Start(next); err != nil {
		t.Fatal(err)
	}
	reports(20_000)
	stop()
	counts := b.Load.Counts()
	t.Logf("%+v", counts)
	if counts.Others["gone"] == 0 {
		t.Errorf("nobody was told that an attempt is gone: %v", counts.Others)
	}
	interruptAndWait(next)
	if ok, v := checked(t, b, "r"); !ok || v.Missing > 0 {
		t.Errorf("afterwards: %+v", v)
	}
}
