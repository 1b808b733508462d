package coordinatortest_test

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/protocol"
)

// A host gets the tasks of a project that it prefers first, and those of others where that has no more.
// A preference that cannot be meant is refused.
func TestPreferredProjectsAreServedFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 3)
		defer c.Stop()
		large, small := c.NewPublisher(1, program(t)), c.NewPublisher(2, program(t))
		large.Submit(spec(t, 1000, 1))
		small.Submit(spec(t, 10, 1))
		h := c.NewHost(1, honest)
		for _, step := range []struct {
			prefer []protocol.Preference
			want   int
			got    string
		}{
			{[]protocol.Preference{{Project: small.Project, Part: 1000}}, 4, "map[project-2:4]"},
			{[]protocol.Preference{{Project: large.Project, Part: 750}, {Project: small.Project, Part: 1000}}, 8, "map[project-1:6 project-2:2]"},
			{[]protocol.Preference{{Project: small.Project, Part: 1000}}, 6, "map[project-1:2 project-2:4]"},
			{[]protocol.Preference{{Project: small.Project, Part: 1000}}, 6, "map[project-1:6]"},
			{[]protocol.Preference{{Project: "project-9", Part: 1}}, 3, "map[project-1:3]"},
		} {
			h.Prefer = step.prefer
			got := map[string]int{}
			for _, a := range h.Contact(step.want).Attempts {
				got[a.Version.Project]++
			}
			if fmt.Sprint(got) != step.got {
				t.Errorf("with %v it got %v, want %s", step.prefer, got, step.got)
			}
		}
		h.Prefer = []protocol.Preference{{Project: small.Project}}
		e, _ := h.Prepare(1)
		if r := h.Send(e); r.Error == nil || r.Error.Code != protocol.CodeInvalid {
			t.Errorf("a preference for nothing was answered with %+v", r)
		}
		h.Prefer = make([]protocol.Preference, protocol.MaxPrefer+1)
		e, _ = h.Prepare(1)
		if r := h.Send(e); r.Error == nil || r.Error.Code != protocol.CodeTooLarge {
			t.Errorf("too many preferences were answered with %+v", r)
		}
	})
}
