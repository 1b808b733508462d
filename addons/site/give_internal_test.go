package site

import (
	"fmt"
	"net/http/httptest"
	"testing"

	"github.com/sheafgrid/sheaf/addons/site/web"
	"github.com/sheafgrid/sheaf/coordinator/addon"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/lab/fakenode"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

type fakeNode struct {
	addon.Node
	leader *fakenode.Leader
}

func (n fakeNode) View(fn func(*state.State)) { n.leader.View(fn) }

// A link to /give keeps its project chosen, however many came after it.
func TestLinksOutlastTheListOfProjects(t *testing.T) {
	l := fakenode.New(t, 0, 0)
	s := New(Config{Core: addon.Core{Node: fakeNode{leader: l}}})
	s.ServerPin = func() task.Digest { return task.Digest{} }
	for n := range maxProjects {
		l.Apply(t, &state.CreateProject{Request: l.Request(fakenode.Key(1 << 40)), Name: fmt.Sprint("later-", n)})
	}
	for name, want := range map[string]struct {
		unknown bool
		listed  int
	}{"science": {listed: maxProjects + 1}, "later-0": {listed: maxProjects}, "none": {unknown: true, listed: maxProjects}} {
		page, err := s.givePage(httptest.NewRequest("GET", "/give?project="+name, nil), web.Top{})
		if err != nil {
			t.Fatal(err)
		}
		if got := page.(web.Give).Tab; got.Unknown() != want.unknown || len(got.Projects) != want.listed {
			t.Errorf("%s: unknown %v, %d listed, want %+v", name, got.Unknown(), len(got.Projects), want)
		}
	}
}

func TestProjectsThatAVisitorCanHelpComeFirst(t *testing.T) {
	guest := protocol.ProjectView{Class: charter.Guest}
	for want, p := range []web.Project{{Running: 1}, {Running: 1, NeedsClient: true}, {Running: 9, ProjectView: guest}, {Ended: 1}, {}} {
		if got := rank(p); got != want {
			t.Errorf("%+v has the rank %d, want %d", p, got, want)
		}
	}
}
