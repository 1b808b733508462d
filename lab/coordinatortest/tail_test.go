package coordinatortest_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/protocol"
)

// A job ends when its work is done, though one of four machines goes with tasks in hand, long
// before their deadlines.
func TestAJobEndsWhenItsWorkIsDone(t *testing.T) {
	for name, leave := range map[string]func(h *coordinatortest.Host){
		"it says that it leaves": func(h *coordinatortest.Host) {
			h.Leaves = true
			if h.Contact(0); h.Holds() != 0 {
				t.Errorf("it still holds %d tasks", h.Holds())
			}
		},
		"it is gone without a word": func(*coordinatortest.Host) {},
		"its owner needs it":        func(h *coordinatortest.Host) { h.Contact(1) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := coordinatortest.New(t, 3)
				defer c.Stop()
				p := c.NewPublisher(1, program(t))
				gone := c.NewHost(1, nil)
				hosts := []*coordinatortest.Host{c.NewHost(2, honest), c.NewHost(3, honest), c.NewHost(4, honest)}
				s := spec(t, 100, 2)
				s.Limits.Deadline = 30 * 60_000
				id, began := p.Submit(s), time.Now()
				gone.Contact(4)
				v := work(t, c, id, hosts, func(round int) {
					if round > 1 {
						leave(gone)
					}
				})
				took := time.Since(began)
				t.Logf("done after %v", took)
				if v.State != "done" || v.Levels[0].Failed != 0 || took > 30*time.Second {
					t.Errorf("after %v the job is %+v", took, v)
				}
			})
		})
	}
}

// Nobody takes what a machine leaves that is alone: it goes on with it when it comes back.
func TestWhoIsAloneKeepsItsTasks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		p := c.NewPublisher(1, program(t))
		h := c.NewHost(1, nil)
		id := p.Submit(spec(t, 4, 1))
		h.Contact(4)
		h.Leaves = true
		if h.Contact(0); h.Holds() != 4 {
			t.Fatalf("it holds %d tasks, want all 4", h.Holds())
		}
		h.Leaves, h.Compute = false, honest
		if h.Contact(0); c.Job(id).Levels[0].Begun != 4 || len(h.Acked) != 4 {
			t.Errorf("%d results count, want 4", len(h.Acked))
		}
	})
}

// A job says for whom it waits: its publisher learns which tasks are with machines that do not call,
// and nobody else, who could tell by that what others have returned (T3).
func TestAJobSaysForWhomItWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		p, other := c.NewPublisher(1, program(t)), c.NewPublisher(2, program(t))
		waitsFor := func(v protocol.JobView, want string) {
			t.Helper()
			if !strings.Contains(v.WaitsFor, want) {
				t.Errorf("it waits for %q, want %q", v.WaitsFor, want)
			}
		}
		s := spec(t, 4, 1)
		s.Limits.Deadline = 30 * 60_000
		id := p.Submit(s)
		c.NewHost(1, nil).Contact(4)
		time.Sleep(time.Minute)
		var v protocol.JobView
		p.Read(protocol.JobPath(id), &v)
		waitsFor(v, "4 tasks are on machines last seen at ")
		if o := v.Out; o == nil || o.Silent != 4 || o.Tasks != 4 || o.Until-o.Since != s.Limits.Deadline || o.Heard != o.Since {
			t.Errorf("outstanding: %+v", o)
		}
		if v := c.Job(id); v.Out != nil {
			t.Errorf("T3: everybody may see %+v", v.Out)
		} else {
			waitsFor(v, "is not returned within 30 min is reassigned")
		}

		// Others' machines may have something else to do.
		next, h := p.Submit(s), c.NewHost(2, nil)
		p.Submit(s)
		h.Aside = true
		h.Contact(0)
		time.Sleep(time.Second)
		waitsFor(c.Job(next), "paused because their owners or other programs are using them")
		h.Aside = false
		h.Contact(0)
		time.Sleep(time.Second)
		waitsFor(c.Job(next), "waiting for an online volunteer who allows project project-1.")
		other.Submit(s)
		time.Sleep(time.Second)
		if v := c.Job(next); !strings.Contains(v.Helps, "sheaf vouch") {
			t.Errorf("while others wait, too, %q would help", v.Helps)
		}
	})
}

func TestAJobSaysThatVolunteersAreBusy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		p, other := c.NewPublisher(1, program(t)), c.NewPublisher(2, program(t))
		other.Submit(spec(t, 1, 1))
		c.NewHost(1, nil).Contact(1)
		id := p.Submit(spec(t, 4, 1))
		waitsFor := func(want string) {
			t.Helper()
			time.Sleep(time.Second)
			var v protocol.JobView
			p.Read(protocol.JobPath(id), &v)
			if !strings.Contains(v.WaitsFor, want) {
				t.Errorf("it waits for %q, want %q", v.WaitsFor, want)
			}
		}
		waitsFor("are busy with other tasks.")
		if why := c.Job(id).WaitsFor; strings.Contains(why, "busy") {
			t.Errorf("T3: everybody may read %q", why)
		}
		other.Submit(spec(t, 4, 1))
		waitsFor("are busy with other tasks. Other jobs are queued too")
		time.Sleep(time.Minute) // the host falls silent
		waitsFor("waiting for an online volunteer")
	})
}
