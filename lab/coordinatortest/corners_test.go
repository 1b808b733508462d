package coordinatortest_test

import (
	"bytes"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/lab/slow"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// A host that wants more than fits into one reply is given what fits, and loses
// no attempt by it.
func TestWideTasksFitIntoReplies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		p := c.NewPublisher(1, program(t))
		s := spec(t, 250, 1)
		shared := []byte("read by every task")
		if err := p.Upload(protocol.PathBlobs, shared); err != nil {
			t.Fatal(err)
		}
		s.Args = append(s.Args, strings.Repeat("x", task.MaxArgBytes-1024))
		for i := range task.MaxInputs {
			name := strings.Repeat(string(rune('a'+i%26)), 40) + string(rune('a'+i/26))
			s.Inputs = append(s.Inputs, task.Input{Path: name, Blob: task.Sum(shared), Size: int64(len(shared))})
		}
		id := p.Submit(s)
		done := func(*task.Task) (task.Exit, map[string]string) { return 0, nil }
		h := c.NewHost(1, done)
		h.Facts.Cores = 64
		reply := &protocol.Reply{Exchange: h.Contact(256)}
		if n := len(reply.Encode()); n > protocol.MaxReply || len(reply.Exchange.Attempts) == 0 {
			t.Errorf("%d attempts in a reply of %d bytes", len(reply.Exchange.Attempts), n)
		}
		if v := work(t, c, id, []*coordinatortest.Host{h, c.NewHost(2, done)}, nil); v.State != "done" {
			t.Errorf("the job ended %s", v.State)
		}
	})
}

// After an hour in which nothing happened and the leader died, every node still
// knows the time well: newcomers can open sessions, deadlines are kept.
func TestIdleClusterKnowsTheTime(t *testing.T) {
	slow.Test(t)
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 3)
		defer c.Stop()
		now := func() task.Millis {
			var v protocol.ClusterView
			c.GetJSON(protocol.PathCluster, &v)
			return v.Time
		}
		began := now()
		time.Sleep(50 * time.Minute)
		c.Kill(c.LeaderNode()) // whatever a leader does now and then begins anew
		time.Sleep(50 * time.Minute)
		for i := range c.Nodes {
			c.Rotate() // another one is asked first
			if passed := time.Duration(now()-began) * time.Millisecond; passed < 80*time.Minute {
				t.Errorf("100 minutes took %v in the cluster", passed)
			}
			c.NewHost(i, honest)
		}
		c.Check()
	})
}

// A large result that comes after its deadline still counts where the task
// waits for one; nobody else may upload for the attempt, and not more than the
// task may leave.
func TestLateLargeResultCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 3)
		defer c.Stop()
		p := c.NewPublisher(1, program(t))
		id := p.Submit(spec(t, 1, 1))
		large := strings.Repeat("large ", 20_000)
		h := c.NewHost(1, func(*task.Task) (task.Exit, map[string]string) {
			return 0, map[string]string{task.OutputDir + "large.txt": large}
		})
		other := c.NewHost(2, honest)
		attempt := h.Contact(1).Attempts[0]
		path := protocol.OutputsPath(attempt.ID)
		if err := other.Upload(path, []byte("not mine")); err == nil || !strings.Contains(err.Error(), "403") {
			t.Errorf("another host uploaded: %v", err)
		}
		if err := h.Upload(path, make([]byte, attempt.Task.Limits.Output+1)); err == nil || !strings.Contains(err.Error(), "413") {
			t.Errorf("more than the task may leave was uploaded: %v", err)
		}
		time.Sleep(2 * time.Minute)
		h.Contact(0)
		if len(h.Acked) != 1 {
			t.Error("a late result was refused although its task waits")
		}
		if v := work(t, c, id, []*coordinatortest.Host{h}, nil); v.State != "done" || v.Levels[0].Failed != 0 {
			t.Errorf("the job ended as %+v", v)
		}
	})
}

// One attempt cannot fill the disks with what it never reports, and its host can still
// return its result.
func TestOneAttemptCannotFillTheDisks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		c.NewPublisher(1, program(t)).Submit(spec(t, 2, 1))
		h := c.NewHost(1, honest)
		got := h.Contact(2).Attempts
		taken := 0
		for i := range 100 {
			if h.Upload(protocol.OutputsPath(got[0].ID), bytes.Repeat([]byte{byte(i)}, 60_000)) == nil {
				taken++
			}
		}
		if most := 2 * int(got[0].Task.Limits.Output) / 60_000; taken != most {
			t.Errorf("%d uploads were taken, want %d", taken, most)
		}
		if err := h.Upload(protocol.OutputsPath(got[1].ID), []byte("another's")); err != nil {
			t.Errorf("another attempt's: %v", err)
		}
		if h.Contact(0); len(h.Acked) != 2 {
			t.Errorf("%d results were taken, want 2", len(h.Acked))
		}
	})
}

// A job that nobody computes says why, instead of waiting in silence.
func TestJobSaysWhatItWaitsFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		p := c.NewPublisher(1, program(t))
		s := spec(t, 1000, 2)
		s.Limits.Memory = 4 << 30
		id := p.Submit(s)
		for i, want := range []string{"No volunteer has joined", "from 2 different accounts, but the cluster has only 1", "Each task needs 4 GiB of memory", "Each task needs 4 GiB of memory"} {
			if got := c.Job(id).WaitsFor; !strings.Contains(got, want) {
				t.Errorf("with %d hosts it waits for %q, want %q", i, got, want)
			}
			h := c.NewHost(i, honest)
			h.Contact(0)
		}
		for i := 10; i < 12; i++ {
			h := c.NewHost(i, honest)
			h.Facts.Memory = 4 << 30
			h.Contact(0)
		}
		if got := c.Job(id).WaitsFor; !strings.Contains(got, "waiting for an online volunteer who allows project") {
			t.Errorf("with two roomy hosts that took nothing it waits for %q", got)
		}
		s.Regions = &task.Regions{Require: []task.Region{"AQ"}}
		if got := c.Job(p.Submit(s)).WaitsFor; !strings.Contains(got, "waiting for an online volunteer in AQ who") {
			t.Errorf("with nobody where alone it runs it waits for %q", got)
		}
		patient := spec(t, 1000, 2)
		patient.Slack = task.MinSlack
		if got := c.Job(p.Submit(patient)).WaitsFor; !strings.Contains(got, "waiting for a volunteer with clean power; after ") {
			t.Errorf("with time left it waits for %q", got)
		}
		h := c.NewHost(12, honest)
		h.Facts.Memory = 4 << 30
		h.Contact(1)
		if got := c.Job(id).WaitsFor; !strings.Contains(got, "have taken some of the tasks") {
			t.Errorf("with a task handed out it waits for %q", got)
		}
	})
}

// What a job waits for is as many accounts as decide, not as may be asked: with
// two of up to three it ends.
func TestJobWaitsForAsManyAccountsAsDecide(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		p := c.NewPublisher(1, program(t))
		three, four := p.Submit(spec(t, 1, 3)), p.Submit(spec(t, 1, 4))
		hosts := []*coordinatortest.Host{c.NewHost(1, honest), c.NewHost(2, honest)}
		for _, h := range hosts {
			h.Contact(0)
		}
		if got := c.Job(four).WaitsFor; !strings.Contains(got, "from 3 different accounts, but the cluster has only 2") {
			t.Errorf("a job of up to 4 results each waits for %q", got)
		}
		if got := c.Job(three).WaitsFor; strings.Contains(got, "accounts") {
			t.Errorf("a job of up to 3 results each waits for %q", got)
		}
		if v := work(t, c, three, hosts, nil); v.State != "done" {
			t.Errorf("two accounts left a job of up to 3 results each as %+v", v)
		}
	})
}

// Whoever comes along with a new key each time, and achieves nothing, leaves
// nothing behind.
func TestStrangersDoNotGrowTheState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		c.NewPublisher(1, program(t))
		size := func() (n int) {
			c.Leader().State(func(s *state.State) {
				f := s.Freeze()
				defer f.Release()
				var b bytes.Buffer
				if _, err := f.Write(&b); err != nil {
					t.Error(err)
				}
				n = b.Len()
			})
			return n
		}
		before := size()
		for i := range 100 {
			p := c.NewParty(5000 + i)
			if r := p.Send(p.Envelope(protocol.PurposeCancel, protocol.Cancel{})); r.Error == nil {
				t.Error("a stranger's request was carried out")
			}
			if r := p.Send(p.Envelope(protocol.PurposeCreateProject, protocol.CreateProject{Name: "project-1"})); r.Error == nil {
				t.Error("a stranger took over a project")
			}
		}
		if after := size(); after > before+100 {
			t.Errorf("the state has grown from %d to %d bytes", before, after)
		}
	})
}
