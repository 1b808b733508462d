//go:build unix

package main

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/examples"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/lab/faults"
	"github.com/sheafgrid/sheaf/lab/histories"
	"github.com/sheafgrid/sheaf/lab/processes"
	"github.com/sheafgrid/sheaf/protocol"
)

// Flags of this test, behind -args.
var (
	processHistories = flag.Int("process-histories", 0, "histories of each fault of real processes; about 5 s each")
	stoppedRounds    = flag.Int("stopped-rounds", 0, "how often the leader is stopped and read from; about 5 s each")
	stoppedFor       = flag.Duration("stopped-for", 0, "how long the leader is stopped while volunteers compute")
	processSeed      = flag.Uint64("process-seed", 0, "seed of the first history; 0 draws one")
)

// atProcesses is a fleet as a history sees it.
type atProcesses struct {
	*processes.Cluster
	client *http.Client
}

// Nodes is how many there are.
func (f atProcesses) Nodes() int { return len(f.Coordinators) }

// Do sends one request.
func (f atProcesses) Do(ctx context.Context, node int, method, path string, body []byte, header map[string]string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, method, f.Coordinators[node%len(f.Coordinators)].URL+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	for k, v := range header {
		req.Header.Set(k, v)
	}
	res, err := f.client.Do(req)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	b, err := io.ReadAll(res.Body)
	if err == nil && res.StatusCode >= 300 && res.Header.Get("Content-Type") != protocol.ContentType {
		err = &histories.Status{Code: res.StatusCode, Text: res.Status + ": " + string(bytes.TrimSpace(b))}
	}
	return b, err
}

// A processFault hits the leader again and again, without waiting for the last victim to catch up.
type processFault struct {
	kind        faults.Kind
	least, most time.Duration
}

var processFaults = []processFault{
	{faults.Killed, 0, time.Second},
	{faults.Frozen, 200 * time.Millisecond, 2700 * time.Millisecond},
}

// repeat injects the fault until ctx ends, and leaves the cluster whole.
func (f processFault) repeat(ctx context.Context, h *faults.Harness) error {
	upTo := func(most time.Duration) time.Duration { return time.Duration(h.Rand.Int64N(int64(most))) }
	for pace.Sleep(ctx, upTo(800*time.Millisecond)) {
		leader := h.Leader()
		if leader == nil {
			continue
		}
		if err := f.kind.Begin(ctx, h.Cluster, leader); err != nil {
			return err
		}
		time.Sleep(f.least + upTo(f.most-f.least)) // the length of the fault
		if err := f.kind.End(ctx, h.Cluster, leader); err != nil {
			return err
		}
	}
	return nil
}

// R1, R2, C1: what real processes answer, with their files on a real disk, is
// what a single one could that does one thing after the other.
func TestLinearizableProcesses(t *testing.T) {
	if *processHistories == 0 {
		t.Skip("it takes minutes: go test ./cmd/sheaf -run TestLinearizableProcesses -v -args -process-histories=10")
	}
	seed := *processSeed
	if seed == 0 {
		seed = uint64(time.Now().UnixNano())
	}
	program, err := fs.ReadFile(examples.Files(), "primes/count.wasm")
	if err != nil {
		t.Fatal(err)
	}
	for _, fault := range processFaults {
		t.Run(string(fault.kind), func(t *testing.T) {
			f := startFleet(t)
			var sum histories.History
			for i := range uint64(*processHistories) {
				h := processHistory(t, f, seed+i, program, fault)
				sum.Operations, sum.Accepted, sum.Copies = sum.Operations+h.Operations, sum.Accepted+h.Accepted, sum.Copies+h.Copies
			}
			fmt.Printf("%-28s %5d histories, %7d operations, %6d accepted results, %5d copies\n", fault.kind, *processHistories, sum.Operations, sum.Accepted, sum.Copies)
		})
	}
}

func startFleet(t *testing.T) *processes.Cluster {
	t.Helper()
	f, err := processes.New(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	f.Binary = filepath.Join(f.Dir, "sheaf") // by this name it is the program, see TestMain
	if err := processes.CopyProgram(f.Binary, self); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(f.Stop)
	if err := f.AddCoordinators(t.Context(), 3, "--timing", "lan"); err != nil {
		t.Fatal(err)
	}
	return f
}

func processHistory(t *testing.T, f *processes.Cluster, seed uint64, program []byte, fault processFault) *histories.History {
	t.Helper()
	v, err := f.View(f.Coordinators[0].URL)
	if err != nil {
		t.Fatal(err)
	}
	harness := faults.New(&app{Context: t.Context(), Stdout: t.Output()}, f, seed)
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 16}}
	defer client.CloseIdleConnections()
	cfg := histories.Config{Seed: seed, Cluster: v.Cluster, Program: program, Steps: 40}
	h, err := histories.Run(t.Context(), cfg, atProcesses{f, client}, func(ctx context.Context) error { return fault.repeat(ctx, harness) })
	if err == nil {
		err = harness.CheckStates(t.Context())
	}
	if err != nil {
		t.Fatalf("seed %d: %v\nonce more: go test ./cmd/sheaf -run %q -args -process-histories=1 -process-seed=%d", seed, err, t.Name(), seed)
	}
	return h
}
