package coordinatortest_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/coordinator"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/lab/faulty"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/account"
	"github.com/sheafgrid/sheaf/task"
)

func sendSigned(t *testing.T, c *coordinatortest.Cluster, p *coordinatortest.Party, method, path string) (int, string) {
	t.Helper()
	now := c.Leader().Now()
	return send(t, c, method, path, nil, protocol.HeaderKey, p.Public().String(), protocol.HeaderTime, fmt.Sprint(int64(now)),
		protocol.HeaderSignature, protocol.EncodeSignature(protocol.SignRead(p.Key, c.ID(), path, now)))
}

// reclaim reclaims space, calling meanwhile between its requests, and returns why nodes failed.
func reclaim(t *testing.T, c *coordinatortest.Cluster, meanwhile func()) (failures []string) {
	t.Helper()
	path := fmt.Sprint(protocol.PathReclaim, time.Now().UnixMilli())
	for ; ; time.Sleep(time.Second) {
		meanwhile()
		var nodes []protocol.ReclaimView
		status, body := sendSigned(t, c, c.Operator(), http.MethodPost, path)
		if err := json.Unmarshal([]byte(body), &nodes); err != nil || len(nodes) != len(c.Nodes) {
			t.Fatalf("status %d: %s", status, body)
		}
		if slices.ContainsFunc(nodes, func(v protocol.ReclaimView) bool { return v.Running }) {
			continue
		}
		for _, v := range nodes {
			if v.Failed != "" {
				failures = append(failures, v.Failed)
			}
		}
		return failures
	}
}

func mustReclaim(t *testing.T, c *coordinatortest.Cluster) {
	t.Helper()
	if failures := reclaim(t, c, func() {}); failures != nil {
		t.Fatal(failures)
	}
}

// bulkyJob is a job whose only task has an output that needs an upload.
type bulkyJob struct {
	id     task.JobID
	host   *coordinatortest.Host
	output []byte
}

func newBulkyJob(t *testing.T, c *coordinatortest.Cluster, p *coordinatortest.Publisher, n int) *bulkyJob {
	s := spec(t, 1, 1)
	s.Limits.Output = 1<<20 + uint64(n)
	j := &bulkyJob{id: p.Submit(s), output: bytes.Repeat(fmt.Appendf(nil, "output %d", n), 20_000)}
	j.host = c.NewHost(n, func(*task.Task) (task.Exit, map[string]string) {
		return 0, map[string]string{"stdout": string(j.output)}
	})
	return j
}

func (j *bulkyJob) finish(t *testing.T, c *coordinatortest.Cluster) *bulkyJob {
	work(t, c, j.id, []*coordinatortest.Host{j.host}, nil)
	sealed(t, c, j.id)
	time.Sleep(5 * time.Second) // for the last copy of the upload
	return j
}

func TestReclaimSparesWhatIsAboutToBeNeeded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 3)
		defer c.Stop()
		p := c.NewPublisher(1, program(t))
		forgotten, kept := newBulkyJob(t, c, p, 1).finish(t, c), newBulkyJob(t, c, p, 2).finish(t, c)
		running := newBulkyJob(t, c, p, 3)
		running.host.Contact(1)
		report, attempts := running.host.Prepare(0)
		time.Sleep(5 * time.Second)
		forget(p, forgotten.id)
		if status, body := sendSigned(t, c, p.Party, http.MethodPost, protocol.PathReclaim+"1"); status != http.StatusForbidden {
			t.Errorf("a publisher's request: %d %s", status, body)
		}

		mustReclaim(t, c)
		wantCopies(t, c, "a forgotten output", forgotten.output, 0, 0)
		wantCopies(t, c, "another job's output", kept.output, 0, 3)
		wantCopies(t, c, "an unreported output", running.output, 0, 3)
		running.host.Finish(running.host.Send(report), attempts)
		if len(running.host.Acked) != 1 {
			t.Error("the report was not accepted")
		}

		input := []byte("an input")
		s := withInput(t, p, 0, 1, input)
		s.Check.Replicate = 1
		id := p.Submit(s)
		work(t, c, id, []*coordinatortest.Host{running.host}, nil)
		forget(p, id)
		mustReclaim(t, c)
		wantCopies(t, c, "a forgotten input", input, 0, 0)
	})
}

func TestReclaimYieldsToBackupsAndSkipsDeadNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 3)
		defer c.Stop()
		p := c.NewPublisher(1, program(t))
		j := newBulkyJob(t, c, p, 1).finish(t, c)
		forget(p, j.id)
		failures := reclaim(t, c, func() { sendSigned(t, c, c.Operator(), http.MethodGet, protocol.PathSnapshot) })
		if len(failures) != 3 || !strings.Contains(failures[0], "backup") {
			t.Errorf("during a backup: %q", failures)
		}
		wantCopies(t, c, "an output during a backup", j.output, 0, 3)
		c.Kill(c.Nodes[2])
		if failures := reclaim(t, c, func() {}); len(failures) != 1 {
			t.Errorf("with one node down: %q", failures)
		}
		wantCopies(t, c, "the output afterwards", j.output, 0, 1)
	})
}

// The leader has stored a sheaf, but cannot log it until the pack is stored too.
func TestReclaimWaitsForTheLeadersWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		j := newBulkyJob(t, c, c.NewPublisher(1, program(t)), 1)
		j.host.Contact(1)
		report, attempts := j.host.Prepare(0)
		_, outputs := c.Nodes[0].Stores()
		outputs.Script(faulty.Fault{Op: faulty.Put, Before: func(context.Context) error {
			time.Sleep(8 * time.Second)
			return nil
		}})
		j.host.Finish(j.host.Send(report), attempts)
		time.Sleep(2 * time.Second)
		mustReclaim(t, c)
		sealed(t, c, j.id)
		var sheaf task.Digest
		c.Leader().State(func(s *state.State) {
			chunk, _ := s.Chunk(1, 0)
			sheaf = chunk.Sheaf
		})
		if copies, _ := c.Copies(sheaf); copies != 1 {
			t.Error("the sheaf was deleted")
		}
	})
}

func TestReclaimInABucket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		public, outputs := bucket(t)
		c := coordinatortest.NewInBucket(t, 3, &coordinator.Bucket{Public: public, Outputs: outputs})
		defer c.Stop()
		p := c.NewPublisher(1, program(t))
		forgotten, kept := newBulkyJob(t, c, p, 1).finish(t, c), newBulkyJob(t, c, p, 2).finish(t, c)
		running := newBulkyJob(t, c, p, 3)
		running.host.Contact(1)
		running.host.Prepare(0)
		forget(p, forgotten.id)
		mustReclaim(t, c)
		wantAt(t, outputs, "a forgotten output", forgotten.output, "")
		wantAt(t, outputs, "another job's output", kept.output, "in place")
		wantAt(t, outputs, "an unreported output", running.output, "in place, aside")

		forget(p, kept.id)
		c.Kill(followers(c)[0])
		if failures := reclaim(t, c, func() {}); !strings.Contains(fmt.Sprint(failures), "may still need files in the bucket") {
			t.Errorf("with one node down: %q", failures)
		}
		wantAt(t, outputs, "an output that the silent node may need", kept.output, "aside")
	})
}

// onDisksAndInABucket runs a story on both kinds of cluster.
func onDisksAndInABucket(t *testing.T, story func(*testing.T, *coordinatortest.Cluster)) {
	for _, kind := range []string{"disks", "bucket"} {
		t.Run(kind, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var c *coordinatortest.Cluster
				if kind == "disks" {
					c = coordinatortest.New(t, 3)
				} else {
					public, outputs := bucket(t)
					c = coordinatortest.NewInBucket(t, 3, &coordinator.Bucket{Public: public, Outputs: outputs})
				}
				defer c.Stop()
				story(t, c)
			})
		})
	}
}

// After a restart, no node knows that the uploads are pending.
func TestR1NothingIsAcceptedWhoseUploadWasReclaimed(t *testing.T) {
	onDisksAndInABucket(t, func(t *testing.T, c *coordinatortest.Cluster) {
		p := c.NewPublisher(1, program(t))
		j := newBulkyJob(t, c, p, 1)
		j.host.Contact(1)
		report, _ := j.host.Prepare(0)
		s := withInput(t, p, 0, 1, []byte("its job is still to come"))
		time.Sleep(5 * time.Second)
		c.Stop()
		for _, n := range c.Nodes {
			c.Start(n)
		}
		c.Check()
		mustReclaim(t, c)

		r := p.Send(p.Envelope(protocol.PurposeSubmit, protocol.Submit{Project: p.Project, Spec: protocol.EncodeSpec(s)}))
		if r.Error == nil || r.Error.Code != protocol.CodeMissingBlob {
			t.Errorf("a job without its input: %+v", r)
		}
		if acks := j.host.Send(report).Exchange.Acks; !slices.Equal(acks, []protocol.Ack{protocol.AckRefused}) {
			t.Errorf("a report without its output: %v", acks)
		}
		work(t, c, j.id, []*coordinatortest.Host{c.NewHost(2, honest)}, nil)
	})
}

// The leader has found the upload, but cannot log the report until the list of outputs is stored too.
func TestR1ReclaimWaitsForAReportInProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		j := newBulkyJob(t, c, c.NewPublisher(1, program(t)), 1)
		j.host.Contact(1)
		report, attempts := j.host.Prepare(0)
		c.Kill(c.Nodes[0])
		c.Start(c.Nodes[0])
		c.Check()
		_, outputs := c.Nodes[0].Stores()
		outputs.Script(faulty.Fault{Op: faulty.PutBatch, Before: func(context.Context) error {
			time.Sleep(4 * time.Second)
			return nil
		}})
		reply := make(chan *protocol.Reply, 1)
		go func() { reply <- j.host.Send(report) }()
		time.Sleep(time.Second)
		if len(reply) > 0 {
			t.Fatal("the report was not delayed")
		}
		mustReclaim(t, c)
		j.host.Finish(<-reply, attempts)
		sealed(t, c, j.id)
		wantCopies(t, c, "the acknowledged output", j.output, 0, 1)
	})
}

// afterRequest calls a function whenever a request has been answered.
type afterRequest struct {
	http.RoundTripper
	call func(*http.Request)
}

func (a afterRequest) RoundTrip(r *http.Request) (*http.Response, error) {
	defer a.call(r)
	return a.RoundTripper.RoundTrip(r)
}

func TestAPublisherUploadsReclaimedFilesAgain(t *testing.T) {
	dir, input := t.TempDir(), []byte("an input")
	for name, b := range map[string][]byte{
		"a.wasm": program(t), "input": input,
		"job.yaml": []byte("program: a.wasm\ninputs: [input]\npublic: yes\nsplit: {range: {to: 1, step: 1}}\n"),
	} {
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
	onDisksAndInABucket(t, func(t *testing.T, c *coordinatortest.Cluster) {
		uploads := 0
		transport := afterRequest{c.Client().Transport, func(r *http.Request) {
			if r.URL.Path != protocol.PathBlobs+task.Sum(input).String() {
				return
			}
			uploads++
			if uploads == 1 {
				time.Sleep(time.Second) // for the last copy
				mustReclaim(t, c)
			}
		}}
		r, err := remote.Open(remote.Config{URLs: c.URLs(), Cluster: c.ID(), PlainHTTP: true, Random: remote.NewRandom(), Transport: transport, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		if _, err := account.New(r, c.NewParty(1).Key).Submit(t.Context(), plan, 0, t.Logf); err != nil || uploads != 2 {
			t.Fatalf("after %d uploads: %v", uploads, err)
		}
		if got := c.Get(protocol.PathBlobs + task.Sum(input).String()); !bytes.Equal(got, input) {
			t.Errorf("the job's input is %q", got)
		}
	})
}

// A node has a job that the others lost. Its veto must last after the operator has stopped it to recover that job.
func TestAStoppedNodeWithLostEntriesPreventsDeletion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.NewOn(t, 3, coordinatortest.NewNetwork(1))
		defer c.Stop()
		third, copied, keeper := c.Nodes[0], c.Nodes[1], c.Nodes[2]
		c.Check()
		c.Kill(copied)
		putBack := c.Copy(copied)
		c.Start(copied)
		c.Kill(third)
		newBulkyJob(t, c, c.NewPublisher(1, program(t)), 1).finish(t, c)
		c.Net.Split(c.Nodes[:2], c.Nodes[2:])
		c.Kill(copied)
		putBack(true)
		c.Start(copied)
		c.Start(third)
		time.Sleep(time.Minute) // they elect a leader
		c.Net.Heal()
		c.WaitFor("the alarm", func() bool { return keeper.Running().Alarm() != nil })
		time.Sleep(10 * time.Second)
		c.Kill(keeper)
		if failures := reclaim(t, c, func() {}); len(failures) != 3 || !strings.Contains(failures[1], string(keeper.Name)) {
			t.Errorf("the nodes say %q", failures)
		}
	})
}

// Reclaiming waits for the chunk that is being sealed. A new leader may lack all of its outputs, and fetching them one
// after another would take longer than the wait may.
func TestReclaimOnALeaderThatLacksAChunk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const tasks, files = 1000, 15
		c := coordinatortest.NewOn(t, 3, coordinatortest.NewNetwork(1))
		defer c.Stop()
		absent := c.Nodes[(slices.Index(c.Nodes, c.LeaderNode())+1)%3]
		c.Kill(absent)
		id := c.NewPublisher(1, program(t)).Submit(spec(t, tasks, 1))
		h := c.NewHost(1, func(w *task.Task) (task.Exit, map[string]string) {
			outputs := map[string]string{}
			for k := range files {
				outputs[fmt.Sprint(task.OutputDir, k)] = fmt.Sprint(w.Index, k)
			}
			return 0, outputs
		})
		h.Facts.Cores = 64
		c.WaitFor("the host to get the last task", func() bool {
			h.Contact(250)
			return len(h.Acked)+h.Holds() == tasks
		})
		c.Start(absent)
		c.WaitFor("the absent node to lead", func() bool {
			return c.LeaderNode() == absent || c.Leader().Transfer(absent.Name) == nil && c.LeaderNode() == absent
		})
		work(t, c, id, []*coordinatortest.Host{h}, nil)
		mustReclaim(t, c)
	})
}
