package coordinatortest_test

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

// A host returns a few wrong results, which are released. A referee then refutes one of them. The host's results are
// computed again, although they are more than one examination holds. The public log corrects those that were wrong, and
// then what the job's reduction made of them.
func TestErrata(t *testing.T) {
	needsLong(t)
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		p := c.NewPublisher(1, program(t))
		s := spec(t, 2*state.ChunkTasks, 1)
		s.Reduce = &task.Reduce{Program: s.Program, Meter: s.Meter, FanIn: 1024, Limits: s.Limits}
		id := p.Submit(s)
		// What a program leaves depends on its arguments and inputs alone, not on the job.
		truth := func(k *task.Task) (task.Exit, map[string]string) {
			if len(k.Inputs) > 0 {
				return 0, map[string]string{task.OutputStdout: sumOf(k.Inputs)}
			}
			return 0, map[string]string{task.OutputStdout: "found " + k.Args[0]}
		}
		wrong := map[uint64]bool{}
		sleeper := func(k *task.Task) (task.Exit, map[string]string) {
			if k.Job == id && k.Level == 0 && k.Index%613 == 0 {
				wrong[k.Index] = true
				return 0, map[string]string{task.OutputStdout: "trust me\n"}
			}
			return truth(k)
		}
		hosts := []*coordinatortest.Host{c.NewHost(9, sleeper)}
		for i := range 5 {
			hosts = append(hosts, c.NewHost(i, truth))
		}
		for range 400 {
			for _, h := range hosts {
				h.Contact(64)
			}
			for range 7 {
				hosts[0].Contact(64) // it is faster than the others
			}
			if c.Job(id).State != "running" {
				break
			}
			time.Sleep(100 * time.Millisecond)
		}
		var accepted uint64
		groups := map[uint64]bool{}
		for i := range wrong {
			var page protocol.ResultPage
			c.GetJSON(protocol.ResultsPath(id, 0, i, 1), &page)
			for _, f := range page.Results[0].Files {
				if f.Digest == task.Sum([]byte("trust me\n")) {
					accepted++
					groups[i/1024] = true
				}
			}
		}
		if accepted == 0 {
			t.Fatal("no wrong result was released: the test shows nothing")
		}
		want := accepted + uint64(len(groups)) + 1 // what was made of each group, and of all
		refuted := slices.Min(slices.Collect(maps.Keys(wrong)))
		p.Refute(id, refuted, fmt.Sprint("found ", refuted))
		for range 200 {
			p.ConfirmCorrections(id)
			for _, h := range hosts {
				h.Contact(64)
			}
			if c.Job(id).Errata == want {
				break
			}
			time.Sleep(100 * time.Millisecond)
		}
		if got := c.Job(id).Errata; got != want {
			t.Errorf("%d errata, want one for each of the %d wrong results, for the %d groups that they are in, and for the last level", got, accepted, len(groups))
		}
		told := uint64(0)
		c.Leader().State(func(st *state.State) {
			st.Log.Entries(0, 1<<20, func(entry []byte) {
				if bytes.Contains(entry, []byte(`"kind":"erratum"`)) {
					told++
				}
			})
		})
		if told != want {
			t.Errorf("the public log has %d errata, want %d", told, want)
		}
		dir := t.TempDir()
		if _, err := publisher.Fetch(t.Context(), fetched{c}, id, dir, publisher.FetchOptions{OnlyReduced: true}); err != nil {
			t.Fatal(err)
		}
		if r, err := publisher.Verify(t.Context(), dir, publisher.VerifyOptions{}); err != nil || r.Errata != want {
			t.Errorf("%d errata were fetched, want %d: %v", r.Errata, want, err)
		}
		c.Check()

		// The examinations that hold the right results go with their job.
		forget(p, id)
		c.WaitFor("the job to be forgotten", func() bool { return c.Job(id).Forgotten() })
		c.Leader().State(func(s *state.State) {
			if s.ForgottenJobs() == 0 || !s.Forgotten(s.Jobs()) {
				t.Error("the last examination is kept")
			}
		})
	})
}

// sumOf is what a reduction makes of its inputs.
func sumOf(inputs []task.InputRange) string {
	var all []byte
	for _, in := range inputs {
		all = append(append(all, in.Path...), in.Digest[:]...)
	}
	return task.Sum(all).String()
}
