package coordinatortest_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// A small job with a bound has each result confirmed by four others, or by as many as there
// are. Of five volunteers one leaves for good, and one lies: the job ends all the same, with
// what the three others found.
func TestNobodyWaitsForWhoLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		p := c.NewPublisher(1, program(t))
		s := spec(t, 30, 1)
		s.Check.Bound = task.MaxBound
		id := p.Submit(s)
		hosts := []*coordinatortest.Host{c.NewHost(1, honest), c.NewHost(2, honest), c.NewHost(3, honest), c.NewHost(4, liar), c.NewHost(5, honest)}
		for range 3 {
			for _, h := range hosts {
				h.Contact(4)
			}
			time.Sleep(100 * time.Millisecond)
		}
		hosts[4].Contact(0)
		var v protocol.JobView
		for range 2000 { // of a second each
			for _, h := range hosts[:4] {
				h.Contact(4)
			}
			time.Sleep(time.Second)
			if v = c.Job(id); v.State != "running" {
				break
			}
		}
		want := wantRoot(0, 30, func(i uint64) []string { return []string{fmt.Sprint(i)} }, 0)
		if v.State != "done" || v.Levels[0].Failed > 0 || v.ResultRoot != want {
			t.Errorf("%+v, progress %+v", v, v.Progress)
		}
		c.Check()
	})
}
