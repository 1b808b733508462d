package coordinatortest_test

import (
	"bytes"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

// A host returns a few wrong results early in a job, which are released, and is found out
// later. When the job has ended its results are computed once more, although they are more
// than one examination holds, and the public log corrects those that were wrong, and then
// what the job's reduction made of them.
func TestErrata(t *testing.T) {
	needsLong(t)
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.NewLegacy(t, 1)
		defer c.Stop()
		p := c.NewPublisher(1, program(t))
		s := spec(t, 5*state.ChunkTasks, 1)
		s.Check.Bound = task.MaxBound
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
			early := k.Index > 1000 && k.Index < 3*state.ChunkTasks && k.Index%1013 == 0
			if k.Job == id && k.Level == 0 && (early || k.Index > 4*state.ChunkTasks) {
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
			for range 4 {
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
		for range 200 {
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

// Hosts that were honest enough in one job are found out in another one with the same program,
// when the first has ended and its results were looked through. They are looked through again.
func TestErrataOfWhoIsFoundOutLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.NewLegacy(t, 1)
		defer c.Stop()
		p := c.NewPublisher(1, program(t))
		submit := func(tasks int64) task.JobID {
			s := spec(t, tasks, 1)
			s.Check.Bound = task.MaxBound
			return p.Submit(s)
		}
		truth := func(k *task.Task) (task.Exit, map[string]string) {
			return 0, map[string]string{task.OutputStdout: "found " + k.Args[0]}
		}
		first := submit(2 * state.ChunkTasks)
		var hosts []*coordinatortest.Host
		for i := range 9 {
			hosts = append(hosts, c.NewHost(i, func(k *task.Task) (task.Exit, map[string]string) {
				if i < 4 && (k.Job == first && k.Index > 3000 && k.Index%307 == 0 || k.Job != first && k.Index > 10) {
					return 0, map[string]string{task.OutputStdout: fmt.Sprintf("trust me, %d\n", i)}
				}
				return truth(k)
			}))
		}
		call := func(until func() bool) {
			for range 400 {
				for _, h := range hosts {
					h.Contact(64)
				}
				if until() {
					return
				}
				time.Sleep(100 * time.Millisecond)
			}
			t.Fatal("it took too long")
		}
		call(func() bool { return c.Job(first).State == "done" })
		var wrong uint64
		for i := uint64(0); i < 2*state.ChunkTasks; i += 307 {
			var page protocol.ResultPage
			if c.GetJSON(protocol.ResultsPath(first, 0, i, 1), &page); page.Results[0].Files[0].Digest != task.Sum(fmt.Appendf(nil, "found %d", i)) {
				wrong++
			}
		}
		second := submit(200)
		call(func() bool { return c.Job(second).State == "done" })
		time.Sleep(2 * time.Hour)
		call(func() bool { return c.Job(first).Errata == wrong })
		t.Logf("%d wrong results were released, and corrected", wrong)
		c.Check()

		// The examinations that hold the right results go with their job.
		forget(p, first)
		call(func() bool { return c.Job(first).Forgotten() })
		c.Leader().State(func(s *state.State) {
			for n := range s.Jobs() {
				if j, _ := s.Job(n + 1); s.Forgotten(n+1) != (n == 0 || j.Of == 1) {
					t.Errorf("job %d, of stage %d, is forgotten: %v", n+1, j.Of, s.Forgotten(n+1))
				}
			}
		})
	})
}
