package coordinatortest_test

import (
	"context"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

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

// Whoever has fetched a job with a bound draws the lots again by which its results
// were checked, once their key is public. That waits for another job that drew with
// it; but no job is drawn for with one key for longer than a day.
func TestT4LotsAreDrawnAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.NewLegacy(t, 3)
		defer c.Stop()
		p := c.NewPublisher(1, program(t))
		bounded := func(tasks int64) task.JobID {
			s := spec(t, tasks, 1)
			s.Check.Bound = task.MaxBound
			return p.Submit(s)
		}
		epoch := func() (number uint32) {
			c.Leader().State(func(s *state.State) { number, _ = s.Epochs.Present() })
			return number
		}
		var hosts []*coordinatortest.Host
		for i := range 6 {
			hosts = append(hosts, c.NewHost(i+1, honest))
		}
		slow := bounded(1000)
		hosts[0].Contact(4)
		hosts[0].Contact(0)

		const tasks = 200
		id := bounded(tasks)
		work(t, c, id, hosts, nil)
		sealed := func() bool { return c.Job(id).Levels[0].Sealed == tasks }
		c.WaitFor("the sheaf", sealed)
		dir := filepath.Join(t.TempDir(), "results")
		expect := func(lots, waiting uint64) {
			t.Helper()
			if _, err := publisher.Fetch(t.Context(), fetched{c}, id, dir, publisher.FetchOptions{}); err != nil {
				t.Fatal(err)
			}
			r, err := publisher.Verify(t.Context(), dir, publisher.VerifyOptions{OpenProof: openProof})
			if err != nil || r.Lots != lots || r.Waiting != waiting || r.Checked < 10 || r.Checked >= tasks {
				t.Errorf("of %d lots %d were drawn again, %d wait, %d results were checked, %v; want %d and %d, and some", tasks, r.Lots, r.Waiting, r.Checked, err, lots, waiting)
			}
		}
		expect(0, tasks)
		if got := epoch(); got != 1 {
			t.Errorf("it is epoch %d, want 1 for a day", got)
		}
		c.Skip(25 * time.Hour)
		c.WaitFor("the next epoch", func() bool { return epoch() == 2 })
		expect(0, tasks)
		if r := p.Do(protocol.PurposeCancel, protocol.Cancel{Job: slow}); r.Error != nil {
			t.Fatal(r.Error)
		}
		c.WaitFor("the key", func() (told bool) {
			c.Leader().State(func(s *state.State) { _, told = s.Epochs.Told(1) })
			return told
		})
		expect(tasks, 0)
	})
}
