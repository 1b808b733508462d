package coordinatortest_test

import (
	"context"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/integrity/publiclog"
	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

func (f fetched) Sheaves(_ context.Context, id task.JobID, level uint8, from uint64, limit int) (page protocol.SheafPage, err error) {
	f.c.GetJSON(protocol.SheavesPath(id, level, from, limit), &page)
	return page, nil
}

func (f fetched) Blob(_ context.Context, digest task.Digest, _ int64) ([]byte, error) {
	return f.c.Get(protocol.PathBlobs + digest.String()), nil
}

func (f fetched) Errata(_ context.Context, id task.JobID, from uint64, limit int) (page protocol.ErratumPage, err error) {
	f.c.GetJSON(protocol.ErrataPath(id, from, limit), &page)
	return page, nil
}

func (f fetched) Keys(ctx context.Context, epochs []uint32) (publisher.ProvedKeys, error) {
	keys := publisher.ProvedKeys{Log: strings.TrimSpace(string(f.c.Get(protocol.PathLog + "key"))), Proofs: map[uint32][]byte{}}
	for _, epoch := range epochs {
		told := false
		f.c.Leader().State(func(s *state.State) { _, told = s.Epochs.Told(uint64(epoch)) })
		if !told {
			continue
		}
		entry, err := strconv.ParseUint(strings.TrimSpace(string(f.c.Get(protocol.KeyPath(epoch)))), 10, 64)
		if err != nil {
			return keys, err
		}
		r, err := publiclog.Open(ctx, logAt{f.c, f.c.LeaderNode()}, keys.Log)
		if err != nil {
			return keys, err
		}
		p, err := r.Prove(ctx, entry)
		if err != nil {
			return keys, err
		}
		keys.Proofs[epoch] = p.Text()
	}
	return keys, nil
}

func openProof(proof []byte, logKey string) ([]byte, error) {
	p, err := publiclog.OpenProof(proof, logKey)
	if err != nil {
		return nil, err
	}
	return p.Entry, nil
}

// propose puts commands through the log behind the back of the leader's loops.
func propose(t *testing.T, c *coordinatortest.Cluster, commands ...state.Command) {
	t.Helper()
	for _, command := range commands {
		if r, err := c.Leader().Node.Propose(t.Context(), command); err != nil || r.Answer.Error != nil {
			t.Fatalf("%T: %v, %v", command, err, r.Answer.Error)
		}
	}
}

// assignAsBefore gives a host the first tasks of a stage, as the leader of an earlier release would.
func assignAsBefore(t *testing.T, c *coordinatortest.Cluster, h *coordinatortest.Host, stage task.StageID, tasks uint64) {
	t.Helper()
	e, _ := h.Prepare(0)
	x := &state.Exchange{Request: state.RequestOf(e)}
	for i := range tasks {
		x.Assign = append(x.Assign, state.Assignment{Stage: stage, Index: i})
	}
	propose(t, c, x)
	h.Finish(h.Send(e), nil) // a repeated request gets the same answer
}

// An old job with a bound waits for the last node's upgrade, and then ends without losing a result. That publishes the
// lottery key, with which anybody can draw the lots of an old job that had ended.
func TestOldJobsGoOnAfterTheUpgrade(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const tasks = 20
		c := coordinatortest.NewAt(t, 3, 3)
		defer c.Stop()
		p := c.NewPublisher(1, program(t))
		s := spec(t, tasks, 1)
		s.Check.Bound = task.MaxBound
		halfway, ended := p.Submit(s), p.Submit(s)
		hosts := []*coordinatortest.Host{c.NewHost(1, honest), c.NewHost(2, honest)}
		assignAsBefore(t, c, hosts[0], 1, tasks/2)
		if r := hosts[0].Contact(8); len(r.Attempts) > 0 || len(hosts[0].Acked) != tasks/2 {
			t.Fatalf("before the upgrade, %d tasks were handed out and %d results recorded", len(r.Attempts), len(hosts[0].Acked))
		}
		for round := range 20 {
			assignAsBefore(t, c, hosts[round%2], 2, tasks)
			hosts[round%2].Contact(0)
			propose(t, c, &state.Raise{Stage: 2, Chunks: []uint64{0}}, &state.Redraw{Stage: 2}, &state.Release{Stage: 2})
		}
		verify := func(id task.JobID, lots, waiting uint64) {
			t.Helper()
			c.WaitFor("the sheaf", func() bool { return c.Job(id).Levels[0].Sealed == tasks })
			dir := filepath.Join(t.TempDir(), "results")
			if _, err := publisher.Fetch(t.Context(), fetched{c}, id, dir, publisher.FetchOptions{}); err != nil {
				t.Fatal(err)
			}
			r, err := publisher.Verify(t.Context(), dir, publisher.VerifyOptions{OpenProof: openProof})
			if err != nil || r.Lots != lots || r.Waiting != waiting {
				t.Errorf("%d lots were drawn again, and %d wait; want %d and %d: %v", r.Lots, r.Waiting, lots, waiting, err)
			}
		}
		verify(ended, 0, tasks)
		if v := c.Job(halfway); !strings.Contains(v.WaitsFor, "once all coordinators have been upgraded") {
			t.Errorf("the job is %s: %s", v.State, v.WaitsFor)
		}

		c.Upgrade()
		verify(ended, tasks, 0)
		work(t, c, halfway, hosts, nil)
		verify(halfway, 0, 0)
		if lost, twice, err := c.Lost(halfway, hosts...); lost+twice > 0 || err != nil {
			t.Errorf("%d results were lost, and %d counted twice: %v", lost, twice, err)
		}
		c.Check()
	})
}
