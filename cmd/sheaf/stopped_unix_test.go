//go:build unix

package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/examples"
	"github.com/sheafgrid/sheaf/lab/histories"
	"github.com/sheafgrid/sheaf/lab/processes"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// A leader that was stopped, and wakes up when another leads, must not answer
// from what it knew: whoever reads a job after it was cancelled sees that. Before
// a leader asked the others whether it still is one, one round in about eight
// found an old answer.
func TestStoppedLeaderAnswersNothingOld(t *testing.T) {
	if *stoppedRounds == 0 {
		t.Skip("it takes its time: go test ./cmd/sheaf -run TestStoppedLeader -args -stopped-rounds=10")
	}
	program, err := fs.ReadFile(examples.Files(), "primes/count.wasm")
	if err != nil {
		t.Fatal(err)
	}
	f := startFleet(t)
	v, err := f.View(f.Coordinators[0].URL)
	if err != nil {
		t.Fatal(err)
	}
	c := atProcesses{f, &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 64}}}
	p, err := histories.NewPublisher(t.Context(), c, v.Cluster, program, uint64(time.Now().UnixNano()))
	if err != nil {
		t.Fatal(err)
	}
	for round := range *stoppedRounds {
		job, err := p.Submit(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		lead := f.Leader()
		if lead == nil {
			t.Fatal("nobody leads")
		}
		if err := lead.Cmd.Process.Signal(syscall.SIGSTOP); err != nil {
			t.Fatal(err)
		}
		err = p.Cancel(t.Context(), job) // by the next leader
		answers := readStopped(t, c, lead, job)
		if err := lead.Cmd.Process.Signal(syscall.SIGCONT); err != nil {
			t.Fatal(err)
		}
		if err != nil {
			t.Fatal(err)
		}
		for state := range answers {
			if state != "cancelled" && state != "" {
				t.Fatalf("round %d: a job that was cancelled is %q at the leader that was stopped", round, state)
			}
		}
	}
}

// A leader that is stopped, not dead, keeps its connections open. No volunteer waits for
// it: each has a report acknowledged again within seconds, by whoever leads next.
func TestStoppedLeaderHoldsUpNobody(t *testing.T) {
	if *stoppedFor == 0 {
		t.Skip("it takes a minute: go test ./cmd/sheaf -run TestStoppedLeaderHoldsUpNobody -v -args -stopped-for=40s")
	}
	const volunteers, longest = 6, 5 * time.Second
	f := startFleet(t)
	for i := range volunteers {
		if _, err := f.AddClient(fmt.Sprintf("v%d", i+1), "--cores", "1"); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.CopyFS(filepath.Join(f.Dir, "examples"), examples.Files()); err != nil {
		t.Fatal(err)
	}
	const job = `project: silence
program: examples/primes/count.wasm
args: ["{from}", "{to}"]
split: {range: {from: 0, to: 2000000000, step: 20000}}
check: {replicate: 1}
`
	if err := os.WriteFile(filepath.Join(f.Dir, "job.yaml"), []byte(job), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := f.SubmitJob(t.Context(), "job.yaml", filepath.Join(f.Dir, "publisher.key")); err != nil {
		t.Fatal(err)
	}
	if err := f.WaitFor(t.Context(), time.Minute, "every volunteer to report", func() bool { return !slices.Contains(trailSizes(f), 0) }); err != nil {
		t.Fatal(err)
	}
	calm := silences(t, f, 10*time.Second)
	lead := f.Leader()
	if lead == nil {
		t.Fatal("nobody leads")
	}
	if err := lead.Cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	stopped := silences(t, f, *stoppedFor)
	if err := lead.Cmd.Process.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	after := silences(t, f, 10*time.Second)
	for i, p := range f.Clients {
		t.Logf("%s: without an acknowledged report for at most %.1f s while %s was stopped for %s; %.1f s before, %.1f s after it went on",
			p.Name, stopped[i].Seconds(), lead.Name, *stoppedFor, calm[i].Seconds(), after[i].Seconds())
		if max(stopped[i], after[i]) > longest {
			t.Errorf("%s waited for more than %s", p.Name, longest)
		}
	}
}

// trailSizes are the sizes of the files in which volunteers note acknowledged reports.
func trailSizes(f *processes.Cluster) []int64 {
	sizes := make([]int64, len(f.Clients))
	for i, p := range f.Clients {
		if info, err := os.Stat(p.Trail); err == nil {
			sizes[i] = info.Size()
		}
	}
	return sizes
}

// silences watches for some time, and returns for how long each volunteer had no report
// acknowledged, at the longest.
func silences(t *testing.T, f *processes.Cluster, d time.Duration) []time.Duration {
	t.Helper()
	began := time.Now()
	sizes, longest, last := trailSizes(f), make([]time.Duration, len(f.Clients)), make([]time.Time, len(f.Clients))
	for i := range last {
		last[i] = began
	}
	for time.Since(began) < d && t.Context().Err() == nil {
		time.Sleep(20 * time.Millisecond) // a file says nothing when it grows
		for i, size := range trailSizes(f) {
			longest[i] = max(longest[i], time.Since(last[i]))
			if size != sizes[i] {
				sizes[i], last[i] = size, time.Now()
			}
		}
	}
	return longest
}

// readStopped sends readings to a process that does not run. It returns when
// they wait there; their answers come when it runs again, "" for none.
func readStopped(t *testing.T, c atProcesses, p *processes.Process, job task.JobID) <-chan string {
	t.Helper()
	const readers = 32
	states := make(chan string, readers)
	at := -1
	for i, o := range c.Coordinators {
		if o == p {
			at = i
		}
	}
	var wg sync.WaitGroup
	for range readers {
		wg.Go(func() {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			b, err := c.Do(ctx, at, "GET", protocol.JobPath(job), nil, nil)
			var v protocol.JobView
			if err == nil {
				err = json.Unmarshal(b, &v)
			}
			if err != nil {
				v.State = ""
			}
			states <- v.State
		})
	}
	go func() { wg.Wait(); close(states) }()
	time.Sleep(100 * time.Millisecond) // what waits in a socket tells nobody
	return states
}
