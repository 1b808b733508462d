package coordinatortest_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

func TestABlockedJobNamesTheLimitThatAVolunteerLowered(t *testing.T) {
	for want, lower := range map[string]func(*coordinatortest.Host){
		"2 cores":      func(h *coordinatortest.Host) { h.Facts.Cores, h.Widest = 1, 1 },
		"disk space":   func(h *coordinatortest.Host) { h.ImageRoom = 1 },
		"do not allow": func(h *coordinatortest.Host) { h.Native = []string{"other"} },
	} {
		synctest.Test(t, func(t *testing.T) {
			c := coordinatortest.New(t, 1)
			defer c.Stop()
			j := preparePinned(t, c)
			one := spec(t, 1, 1)
			j.spec.Split, j.spec.Check, j.spec.Setup = one.Split, one.Check, &task.Setup{Workspace: &task.Workspace{Cores: 2}}
			j.id = j.p.Submit(j.spec)
			h := j.joinWith(intel, nil)
			h.Widest = 2
			if r := h.Contact(2); len(r.Attempts) != 1 {
				t.Fatalf("the host got %d tasks because %q", len(r.Attempts), r.Reason)
			}
			expect := func(when string, v protocol.JobView) {
				if v.Blocked != "no-machines" || !strings.Contains(v.WaitsFor, want) || strings.Contains(v.WaitsFor, "CPU class") {
					t.Errorf("%s: blocked by %q: %s; want %q in that", when, v.Blocked, v.WaitsFor, want)
				}
			}
			lower(h)
			h.Contact(0)
			expect("while the host keeps the task", j.ownView())
			h.Forget()
			h.Contact(0)
			expect("after it has dropped the task", j.ownView())
		})
	}
}
