package coordinatortest_test

import (
	"bytes"
	"context"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/lab/faulty"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/account"
	"github.com/sheafgrid/sheaf/task"
)

// largeInput is large enough to have a list of pieces, and to be uploaded resumably.
var largeInput = bytes.Repeat([]byte(strings.Repeat("x", 1023)+"\n"), 5<<10)

const (
	asInput = "inputs: [input]\nsplit: {range: {to: 1, step: 1}}\n"
	asLines = "split: {lines: {file: input, per_task: 1000}}\n"
)

func planWithLargeInput(t *testing.T, use string, private bool) *publisher.Plan {
	t.Helper()
	if !private {
		use += "public: yes\n"
	}
	dir := t.TempDir()
	for name, b := range map[string][]byte{"a.wasm": program(t), "input": largeInput, "job.yaml": []byte("program: a.wasm\n" + use)} {
		if err := os.WriteFile(filepath.Join(dir, name), b, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	file, err := publisher.Load(filepath.Join(dir, "job.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	plan, err := file.Plan(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return plan
}

// connectThrough returns an account with the default patience. What it logs goes to said.
func connectThrough(t *testing.T, c *coordinatortest.Cluster, transport http.RoundTripper, said *bytes.Buffer) *account.Account {
	t.Helper()
	r, err := remote.Open(remote.Config{
		URLs: c.URLs(), Cluster: c.ID(), PlainHTTP: true, Patience: time.Minute, Random: remote.NewRandom(), Transport: transport,
		Logger: terminal.Logger(said, slog.LevelInfo),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.Close)
	return account.New(r, c.NewParty(1).Key)
}

// slowReads makes the leader take ten seconds for each read, and returns their number.
func slowReads(c *coordinatortest.Cluster) *atomic.Int64 {
	reads := new(atomic.Int64)
	slow := faulty.Fault{Op: faulty.ReadAt, Before: func(context.Context) error {
		reads.Add(1)
		time.Sleep(10 * time.Second)
		return nil
	}}
	public, outputs := c.LeaderNode().Stores()
	public.Script(slow)
	outputs.Script(slow)
	return reads
}

const readsOfLargeInput = 20 // of 256 KiB each

func TestASlowLeaderReadsALargeInputOnce(t *testing.T) {
	for name, plan := range map[string]*publisher.Plan{
		"public input":  planWithLargeInput(t, asInput, false),
		"private input": planWithLargeInput(t, asInput, true),
		"private lines": planWithLargeInput(t, asLines, true),
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := coordinatortest.New(t, 3)
				defer c.Stop()
				var said bytes.Buffer
				a := connectThrough(t, c, c.Client().Transport, &said)
				if err := a.Provide(t.Context(), plan, t.Logf); err != nil {
					t.Fatal(err)
				}
				reads := slowReads(c)

				// A publisher that gives up has submitted nothing, and its next try joins the same check.
				impatient, cancel := context.WithTimeout(t.Context(), 90*time.Second)
				defer cancel()
				if _, err := a.Submit(impatient, plan, 0, t.Logf); err == nil {
					t.Fatal("the check was not slow")
				}
				if _, err := a.Submit(t.Context(), plan, 0, t.Logf); err != nil {
					t.Fatal(err)
				}
				if n := reads.Load(); n < readsOfLargeInput || n >= 2*readsOfLargeInput {
					t.Errorf("the leader made %d reads, and the file takes %d", n, readsOfLargeInput)
				}
				if !strings.Contains(said.String(), "the cluster is checking input input: 50 % of 5") {
					t.Errorf("the publisher was told:\n%s", &said)
				}
			})
		})
	}
}

func TestASlowCheckSubmitsNothingByItself(t *testing.T) {
	plan := planWithLargeInput(t, asInput, false)
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		if err := connectThrough(t, c, c.Client().Transport, new(bytes.Buffer)).Provide(t.Context(), plan, t.Logf); err != nil {
			t.Fatal(err)
		}
		slowReads(c)
		p := c.NewParty(1)
		request := p.Envelope(protocol.PurposeSubmit, protocol.Submit{Project: plan.Project, Spec: protocol.EncodeSpec(&plan.Spec)})
		if r := p.Send(request); !protocol.HasCode(r.Error, protocol.CodeChecking) {
			t.Fatalf("the first answer is %+v", r)
		}
		time.Sleep(5 * time.Minute)
		c.Leader().State(func(s *state.State) {
			if s.Jobs() != 0 {
				t.Error("the job was submitted after its publisher had left")
			}
		})

		// R1: the outcome of the check does not vouch for files that have gone since.
		public, _ := c.LeaderNode().Stores()
		public.Script()
		mustReclaim(t, c)
		if r := p.Send(request); r.Error == nil || r.Error.Code != protocol.CodeMissingBlob {
			t.Errorf("after the input was reclaimed: %+v", r)
		}
	})
}

func TestReclaimSparesTheFilesOfALivePublisher(t *testing.T) {
	for _, private := range []bool{false, true} {
		onDisksAndInABucket(t, func(t *testing.T, c *coordinatortest.Cluster) {
			var uploads atomic.Int64
			transport := afterRequest{c.Client().Transport, func(r *http.Request) {
				if r.Header.Get(protocol.HeaderOffset) != "0" || !strings.HasSuffix(r.URL.Path, task.Sum(largeInput).String()) || uploads.Add(1) > 1 {
					return
				}
				for range 8 { // across several renewals of the hold
					time.Sleep(13 * time.Second)
					mustReclaim(t, c)
				}
			}}
			a := connectThrough(t, c, transport, new(bytes.Buffer))
			if _, err := a.Submit(t.Context(), planWithLargeInput(t, asInput, private), 0, t.Logf); err != nil || uploads.Load() != 1 {
				t.Errorf("private: %v; after %d uploads: %v", private, uploads.Load(), err)
			}
		})
	}
}

func TestReclaimDeletesTheFilesOfADeadPublisher(t *testing.T) {
	plan := planWithLargeInput(t, asInput, false)
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 3)
		defer c.Stop()
		ctx, die := context.WithCancel(t.Context())
		defer die()
		transport := afterRequest{c.Client().Transport, func(r *http.Request) {
			if r.Header.Get(protocol.HeaderOffset) == "0" {
				time.Sleep(time.Second) // for the last copy
				die()
			}
		}}
		if _, err := connectThrough(t, c, transport, new(bytes.Buffer)).Submit(ctx, plan, 0, t.Logf); err == nil {
			t.Fatal("the job was submitted")
		}
		time.Sleep(time.Second)
		wantCopies(t, c, "the input", largeInput, 3, 0)
		mustReclaim(t, c)
		wantCopies(t, c, "the reclaimed input", largeInput, 0, 0)
	})
}
