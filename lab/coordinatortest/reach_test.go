package coordinatortest_test

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

func TestReachFollowsConsentAcrossLeaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 3)
		defer c.Stop()
		p, h := c.NewPublisher(1, executable()), c.NewHost(1, honest)
		path := (&protocol.Needs{Meter: task.MeterLinuxAMD64}).Path(p.Project)
		expect := func(want protocol.ReachView) {
			t.Helper()
			var got protocol.ReachView
			p.Read(path, &got)
			if got != want {
				t.Errorf("got %+v, want %+v", got, want)
			}
		}
		h.Contact(0)
		expect(protocol.ReachView{Machines: 1, Unable: protocol.Unable{Consent: 1}})
		_, err := h.TryRead(path, 0)
		if err == nil || !strings.Contains(err.Error(), "only the owner") {
			t.Errorf("another key got %v, want a refusal", err)
		}
		if page := string(c.Get("/projects/" + p.Project)); strings.Count(page, "--allow-native "+p.Project) != 2 {
			t.Errorf("the page lacks the commands for new and existing volunteers:\n%s", page)
		}

		c.Kill(c.LeaderNode())
		expect(protocol.ReachView{Machines: 1, Unknown: 1})
		h.Facts.CPU, h.Native = "amd64-v3 GenuineIntel", []string{p.Project}
		h.Contact(0)
		expect(protocol.ReachView{Machines: 1, Able: 1, Accounts: 1, Alike: 1})
	})
}

func TestOnlyPublishersCountMachinesForANewProject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		newcomer, path := c.NewParty(1), (&protocol.Needs{}).Path("new")
		newcomer.Read(path, new(protocol.ReachView))
		shows(t, c, path, http.StatusForbidden, "sign the request")
		c.Operator().Do(protocol.PurposeSetPublishers, protocol.SetPublishers{})
		_, err := newcomer.TryRead(path, 0)
		if err == nil || !strings.Contains(err.Error(), "only the owner") {
			t.Errorf("a key that may not publish got %v, want a refusal", err)
		}
	})
}
