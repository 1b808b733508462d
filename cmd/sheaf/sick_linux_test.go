package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/sheafgrid/sheaf/cmd/sheaf/fullnode"
	"github.com/sheafgrid/sheaf/coordinator"
	"github.com/sheafgrid/sheaf/coordinator/consensus"
	"github.com/sheafgrid/sheaf/coordinator/members"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/lab/bench"
	"github.com/sheafgrid/sheaf/lab/freeport"
	"github.com/sheafgrid/sheaf/lab/processes"
)

var sick = flag.Bool("sick", false, "also run the tests of nodes that hang, stall or run out of descriptors; they need root")

func needsSick(t *testing.T) {
	if !*sick {
		t.Skip("it takes minutes and needs root: run it with -args -sick")
	}
}

// ward is a cluster of three processes under load, whose nodes a test makes sick.
type ward struct {
	*bench.LoadedCluster
	t *testing.T
}

// newWard starts the cluster, after prepare has configured it, and the load. When the test ends, every acknowledged
// result must be accounted for.
func newWard(t *testing.T, prepare func(*bench.LoadedCluster)) *ward {
	needsSick(t)
	a := &app{Context: t.Context(), Stdout: io.Discard, Stderr: io.Discard, JSON: true}
	b, remove, err := bench.NewLoadedCluster(a, bench.LoadFlags{Nodes: 3, Replicate: 1, Hosts: 32, Dir: t.TempDir()}, 4)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(remove)
	w := &ward{b, t}
	program := filepath.Join(b.Dir, "sheaf") // under that name, the copy of this test is the program
	w.must(os.Rename(b.Binary, program))
	b.Binary = program
	prepare(b)
	w.must(b.Prepare(t.Context()))
	ctx, cancel := context.WithTimeout(context.Background(), 8*time.Minute)
	end, ended := make(chan struct{}), make(chan error, 1)
	go func() { ended <- b.Load.Run(ctx, 100, end) }()
	t.Cleanup(func() {
		defer cancel()
		close(end)
		if t.Failed() {
			return
		}
		w.must(<-ended)
		w.must(b.Settle(ctx))
		if !b.Ok() {
			t.Errorf("not everything is accounted for: %+v, %q", b.Account, b.Problems)
		}
		t.Logf("%+v", b.Account)
	})
	w.wantResults()
	return w
}

func (w *ward) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *ward) wait(limit time.Duration, what string, holds func() bool) {
	w.t.Helper()
	began := time.Now()
	w.must(w.WaitFor(w.t.Context(), limit, what, holds))
	w.t.Logf("waited %s for %s", time.Since(began).Round(100*time.Millisecond), what)
}

func (w *ward) wantResults() {
	w.t.Helper()
	before := w.Load.Counts().Accepted
	w.wait(time.Minute, "results to be accepted", func() bool { return w.Load.Counts().Accepted > before+200 })
}

func (w *ward) wantAllRunning() {
	w.t.Helper()
	for _, p := range w.Coordinators {
		if !p.Running() {
			w.t.Fatal(w.Explain(p, errors.New("the coordinator has exited")))
		}
	}
}

// pick returns the leader, or a follower.
func (w *ward) pick(leader bool) *processes.Process {
	var lead *processes.Process
	w.wait(time.Minute, "a leader", func() bool { lead = w.Leader(); return lead != nil })
	if leader {
		return lead
	}
	if lead == w.Coordinators[0] {
		return w.Coordinators[1]
	}
	return w.Coordinators[0]
}

// awaitBlockedWrite waits until a thread of a process is in uninterruptible sleep, as a write to a frozen disk is. The
// thread must be seen there twice in a row, because a page fault causes the same state for a moment.
func (w *ward) awaitBlockedWrite(pid int) {
	w.t.Helper()
	wasBlocked := map[string]bool{}
	w.wait(30*time.Second, "a write to block", func() bool {
		threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", pid))
		for _, path := range threads {
			status, _ := os.ReadFile(path) // the thread may have exited
			blocked := strings.Contains(string(status), "State:\tD")
			if blocked && wasBlocked[path] {
				return true
			}
			wasBlocked[path] = blocked
		}
		return false
	})
}

// liveSockets counts the TCP sockets of a process that listen or are connected. It asks each thread, because the main
// thread of a process that cannot finish exiting no longer lists its descriptors.
func liveSockets(pid int) (n int) {
	own := map[string]bool{}
	links, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/fd/*", pid))
	for _, link := range links {
		target, _ := os.Readlink(link)
		own[target] = true
	}
	const established, listening = "01", "0A"
	table, _ := os.ReadFile("/proc/net/tcp")
	for line := range strings.Lines(string(table)) {
		if f := strings.Fields(line); own["socket:["+f[9]+"]"] && (f[3] == established || f[3] == listening) {
			n++
		}
	}
	return n
}

// The kernel does not let a process exit while one of its threads waits for a frozen disk.
func TestSickNodeWithAFrozenDiskLeavesTheNetwork(t *testing.T) {
	disks := map[string]*processes.Disk{}
	w := newWard(t, func(b *bench.LoadedCluster) {
		for _, name := range []string{"n1", "n2", "n3"} {
			d, err := b.AddDisk(name)
			if err != nil {
				t.Fatal(err)
			}
			disks[name] = d
		}
	})
	for _, c := range []struct{ leader, sigterm bool }{{false, false}, {true, false}, {true, true}} {
		t.Logf("%+v", c)
		p := w.pick(c.leader)
		pid := p.Cmd.Process.Pid
		if liveSockets(pid) == 0 {
			t.Fatal("found no sockets of a healthy node")
		}
		w.must(disks[p.Name].Freeze())
		if c.sigterm {
			w.awaitBlockedWrite(pid)
			w.must(p.Cmd.Process.Signal(syscall.SIGTERM))
		}
		w.wait(30*time.Second, "the node to close its ports and connections", func() bool { return liveSockets(pid) == 0 })
		w.wantResults()
		if !p.Running() || liveSockets(pid) > 0 {
			t.Fatal("want a process that is held by the kernel, and has no sockets")
		}
		w.must(disks[p.Name].Thaw())
		w.wait(30*time.Second, "the node to exit", func() bool { return !p.Running() })
		t.Logf("%s: %s", p.Cmd.ProcessState, processes.LastWords(p.Log))
		if !c.sigterm && p.Cmd.ProcessState.ExitCode() != 1 {
			t.Errorf("the node ended with %s, want status 1", p.Cmd.ProcessState)
		}
		w.must(w.Start(p))
		w.must(w.UntilCaughtUp(t.Context(), p, time.Minute))
		w.wantAllRunning()
	}
}

func TestSickNodeIsNotOneThatWasOnlyStopped(t *testing.T) {
	w := newWard(t, func(*bench.LoadedCluster) {})
	p := w.pick(true)
	w.must(p.Cmd.Process.Signal(syscall.SIGSTOP))
	time.Sleep(time.Minute)
	w.must(p.Cmd.Process.Signal(syscall.SIGCONT))
	w.must(w.UntilCaughtUp(t.Context(), p, time.Minute))
	w.wantResults()
	w.wantAllRunning()
}

func TestSickNodesWithoutDescriptorsPushBack(t *testing.T) {
	const limit = 256
	w := newWard(t, func(b *bench.LoadedCluster) {
		b.Descriptors = limit
		b.SetOutputSize(70_000)
	})
	for _, p := range w.Coordinators {
		for range 2 * limit {
			for _, address := range []string{strings.TrimPrefix(p.URL, "http://"), p.Raft} {
				conn, err := net.Dial("tcp", address)
				w.must(err)
				defer conn.Close()
			}
		}
	}
	w.wantResults()
	setLimit := func(soft uint64) {
		for _, p := range w.Coordinators {
			w.must(unix.Prlimit(p.Cmd.Process.Pid, unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: soft, Max: limit}, nil))
		}
	}
	for _, soft := range []uint64{100, 70, 0} { // some calls fail, most do, all do
		setLimit(soft)
		time.Sleep(15 * time.Second) // longer than a disk may hang
		t.Logf("with %d descriptors: %+v", soft, w.Load.Counts())
		w.wantAllRunning()
	}
	setLimit(limit)
	w.wantResults()
	w.wantAllRunning()
}

func TestSickNodeWithAStuckViewFailsHealthzAndEnds(t *testing.T) {
	needsSick(t)
	ports, err := freeport.Loopback(2)
	if err != nil {
		t.Fatal(err)
	}
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	node, err := coordinator.Open(t.Context(), coordinator.Config{
		Dir: t.TempDir(), Listen: fmt.Sprint("127.0.0.1:", ports[0]), Raft: fmt.Sprint("127.0.0.1:", ports[1]),
		Bootstrap: &members.Bootstrap{Anyone: true}, Addons: fullnode.Addons{}, Logger: slog.New(slog.NewTextHandler(log, nil)),
	})
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- node.Run(t.Context()) }()
	wantHealth := func(status int) {
		t.Helper()
		client := http.Client{Timeout: 5 * time.Second}
		if err := new(processes.Cluster).WaitFor(t.Context(), 25*time.Second, fmt.Sprint("/healthz to answer ", status), func() bool {
			res, err := client.Get(node.Info().URL + "/healthz")
			if err != nil {
				return false
			}
			defer res.Body.Close()
			return res.StatusCode == status
		}); err != nil {
			t.Fatal(err)
		}
	}
	wantHealth(http.StatusOK)
	go node.View(func(*state.State) { select {} })
	wantHealth(http.StatusServiceUnavailable)
	select {
	case err = <-ended:
	case <-time.After(time.Minute):
	}
	logged, _ := os.ReadFile(log.Name())
	t.Logf("%v\n%s", err, logged)
	if !errors.Is(err, consensus.ErrStalled) || !strings.Contains(string(logged), t.Name()+".func") {
		t.Error("want ErrStalled, and the view's stack in the log")
	}
}
