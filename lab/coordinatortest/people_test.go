package coordinatortest_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/protocol"
)

// Volunteers are listed who ask for it, until they take it back; a team has what its listed
// members have.
func TestVolunteersAreListedByChoice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		accounts := []*coordinatortest.Party{c.NewParty(2000), c.NewParty(2001)}
		var hosts [3]*coordinatortest.Host
		for i, name := range []string{"Ada", "Bob", "Cleo"} {
			hosts[i] = named(c, i, name, honest, protocol.HostFacts{OS: "linux", Arch: "amd64", Cores: 1})
		}
		list := func() string {
			time.Sleep(2 * time.Second) // what is shown may be a second old
			var p protocol.PeopleView
			c.GetJSON(protocol.PathPeople, &p)
			var text []string
			for _, a := range p.Accounts {
				text = append(text, a.Name+"/"+a.Team)
			}
			for _, k := range p.Teams {
				text = append(text, fmt.Sprintf("%s: %d", k.Team, k.Machines))
			}
			return fmt.Sprintf("%s; %d not", strings.Join(text, ", "), p.Unlisted)
		}
		steps := []struct {
			n          int
			name, team string
			want       string
		}{
			{0, "", "", "; 3 not"}, // it changes nothing
			{0, "Ada L.", "engines", "Ada L./engines, engines: 1; 2 not"},
			{1, hostile, "engines", hostile + "/engines, Ada L./engines, engines: 2; 1 not"},
			{0, "Ada L.", "", hostile + "/engines, Ada L./, engines: 1; 1 not"},
			{1, "", "", "Ada L./; 2 not"},
		}
		for _, k := range steps {
			accounts[k.n].Do(protocol.PurposeAppear, protocol.Appear{Name: k.name, Team: k.team})
			if got := list(); got != k.want {
				t.Errorf("account %d asks for %q of %q: listed are %s, want %s", k.n, k.name, k.team, got, k.want)
			}
		}
		// Nor does anybody find the others in the list of machines, but they themselves and the operator.
		for _, k := range []struct {
			reader *coordinatortest.Party
			want   string
		}{{nil, "Ada"}, {accounts[1], "Ada Bob"}, {c.NewParty(2002), "Ada Cleo"}, {c.NewParty(77), "Ada"}, {c.Operator(), "Ada Bob Cleo"}} {
			var machines []protocol.HostView
			if k.reader == nil {
				c.GetJSON(protocol.PathHosts, &machines)
			} else {
				k.reader.Read(protocol.PathHosts, &machines)
			}
			var names []string
			for _, m := range machines {
				names = append(names, m.Name)
			}
			if got := strings.Join(names, " "); got != k.want {
				t.Errorf("machines are shown of %q, want %q", got, k.want)
			}
		}
		var bob protocol.HostView
		if c.GetJSON(protocol.PathHosts+"/"+hosts[1].Public().String(), &bob); bob.Host.IsZero() || bob.Name+bob.Account+bob.OS != "" || bob.Seen != 0 {
			t.Errorf("who knows Bob's machine by its key sees %+v", bob)
		}
		// A machine that left for good is none that is here.
		left := protocol.Enrol{Account: accounts[1].Public(), Certificate: protocol.Certify(accounts[1].Key, hosts[1].Public())}
		hosts[1].Do(protocol.PurposeEnrol, left)
		if got := list(); got != "Ada L./; 1 not" {
			t.Errorf("when Bob has left, listed are %s", got)
		}
		var now protocol.OverviewView
		if c.GetJSON(protocol.PathOverview, &now); now.Fleet.Active != 2 {
			t.Errorf("%d machines are here, want 2", now.Fleet.Active)
		}
		if page := string(c.Get("/people")); strings.Contains(page, "Bob") || !strings.Contains(page, "Ada L.") {
			t.Errorf("the page has Bob, who never asked for it, or lacks Ada:\n%s", page)
		}
	})
}
