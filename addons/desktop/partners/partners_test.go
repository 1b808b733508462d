package partners_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/partners"
	"github.com/sheafgrid/sheaf/addons/desktop/rules"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// cluster has a key that depends on both its ID and its host.
func cluster(id byte, host string) protocol.ClusterRef {
	c := protocol.ClusterRef{ID: task.ClusterID{id}, URLs: []string{"https://" + host}}
	c.Key = fmt.Sprintf("%s+%053s", c.ID, host)
	return c
}

// twoHomes returns a volunteer who has joined the clusters 1 and 2, and has left cluster 3.
func twoHomes(lists ...[]protocol.ClusterRef) (*partners.Homes, *plan.Rules) {
	h := &partners.Homes{First: task.ClusterID{1}, Others: []task.ClusterID{{2}, {3}}, Lists: map[task.ClusterID]*partners.List{}}
	for i, clusters := range lists {
		list := &partners.List{Network: remote.Internet}
		for _, c := range clusters {
			list.Partners = append(list.Partners, protocol.Partner{Cluster: c})
		}
		h.Lists[task.ClusterID{byte(i + 1)}] = list
	}
	return h, &plan.Rules{Memory: 1 << 30, Partners: plan.Partners{On: true}, Clusters: []plan.Cluster{{ID: task.ClusterID{2}, URL: "https://second", Weight: 1}}}
}

func states(h *partners.Homes, r *plan.Rules) (text string) {
	for _, a := range h.Agreements(r) {
		text += fmt.Sprintf("%s:%s ", a.Address(), a.State)
	}
	return text
}

func TestImpostorsAreNotServed(t *testing.T) {
	got := states(twoHomes(
		[]protocol.ClusterRef{cluster(9, "good"), cluster(2, "as-second"), cluster(3, "as-former"), cluster(8, "second")},
		[]protocol.ClusterRef{cluster(9, "good"), cluster(1, "as-first"), cluster(9, "as-good"), cluster(7, "good")},
		[]protocol.ClusterRef{cluster(6, "of-former")}))
	want := "good:checking as-second:joined as-former:refused second:refused as-first:joined as-good:refused good:refused "
	if got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestPartnersWaitForTheFirstClustersID(t *testing.T) {
	h, r := twoHomes(nil, []protocol.ClusterRef{cluster(1, "as-first")})
	h.First = task.ClusterID{}
	if got := states(h, r); got != "as-first:refused " {
		t.Error(got)
	}
}

func TestPartnerNeedsAnAddressThatCanBeDenied(t *testing.T) {
	h, r := twoHomes([]protocol.ClusterRef{cluster(9, "p/a://b"), cluster(8, "home")})
	h.Lists[h.First].Cluster = cluster(1, "home")
	if got, want := states(h, r), "p/a://b:refused home:refused "; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestPartnerCannotCaptureCommandsMeantForHome(t *testing.T) {
	for _, c := range []struct{ host, title, said string }{
		{"http://", "", "primes"},
		{"p", "hub.example:7710", "all@hub.example:7710"},
		{"p", "First", "all@first"},
	} {
		ref := cluster(9, c.host)
		ref.Name = c.title
		h, r := twoHomes([]protocol.ClusterRef{ref})
		change := control.Change{Allow: []string{c.said}, KnownPartners: []control.Partner{h.Agreements(r)[0].View(r)}}
		next, _ := change.Apply(*r, &plan.Machine{})
		if len(next.Partners.Choices) > 0 || c.said == "primes" && !next.Allows("primes") {
			t.Errorf("%+v: the partner got %+v, and home %v", c, next.Partners.Choices, next.Allow)
		}
	}
}

func TestTheLimitSparesPartnersWithShares(t *testing.T) {
	var many []protocol.ClusterRef
	for i := range byte(32) {
		many = append(many, cluster(10+i, fmt.Sprint("p", i)))
	}
	h, r := twoHomes(many[:16], many[16:])
	h.Lists[task.ClusterID{2}].Partners[15].Share = 5
	if got := states(h, r); strings.Count(got, "checking") != partners.MaxServed || !strings.Contains(got, "p31:checking") {
		t.Error(got)
	}
}

func TestChoicesSurviveInTheRulesFile(t *testing.T) {
	h, r := twoHomes([]protocol.ClusterRef{cluster(9, "p")})
	path, here, a := filepath.Join(t.TempDir(), rules.FileName), &plan.Machine{}, h.Agreements(r)[0]
	for _, step := range []struct {
		change      control.Change
		want, moved string // the projects allowed at the partner's address, and at a new one
	}{
		{control.Change{Allow: []string{"a", "all@second"}}, "", ""},
		{control.Change{Allow: []string{"a@p"}}, "a", ""},
		{control.Change{Allow: []string{"all"}}, "abc", "abc"},
		{control.Change{Deny: []string{"b@https://p/"}}, "ac", "ac"},
		{control.Change{DenyPartners: []string{"0900"}}, "", ""},
		{control.Change{AllowPartners: []string{"p"}}, "ac", "ac"},
		{control.Change{Deny: []string{"all@p"}}, "", ""},
		{control.Change{Allow: []string{"b@p"}}, "b", ""},
		{control.Change{Allow: []string{"all@p"}}, "abc", "abc"},
		{control.Change{Deny: []string{"all"}, Partners: new(false)}, "", ""},
		{control.Change{AllowPartners: []string{"p"}, Partners: new(true)}, "", ""},
		{control.Change{Allow: []string{"c@p"}}, "c", ""},
	} {
		step.change.KnownPartners = []control.Partner{a.View(r)}
		next, err := step.change.Apply(*r, here)
		if err == nil {
			err = rules.Save(path, next, here)
		}
		if err == nil {
			*r, err = rules.Load(path, here)
		}
		if _, missing := os.Stat(rules.Aside(path)); err != nil || missing == nil {
			t.Fatalf("%+v: the file was not edited in place: %v", step.change, err)
		}
		for url, want := range map[string]string{"https://p": step.want, "https://moved": step.moved} {
			at, got := a, ""
			at.Cluster.URLs = []string{url}
			for _, name := range []string{"a", "b", "c"} {
				if projects := h.Projects(r, &at, nil); projects.Allows(name) {
					got += name
				}
			}
			if got != want {
				t.Errorf("%+v: %q may run at %s, want %q", step.change, got, url, want)
			}
		}
	}
}

func FuzzStoredFiles(f *testing.F) {
	dir, a := f.TempDir(), partners.Agreement{Cluster: cluster(9, "p"), Referrer: remote.Internet}
	files := []string{filepath.Join(a.Dir(dir), "agreement.json"), filepath.Join(dir, partners.Folder, a.Cluster.ID.String()+".json")}
	err := a.Save(dir)
	if stored, _ := partners.Stored(dir); err != nil || len(stored) != 1 {
		f.Fatalf("stored %v: %v", stored, err)
	}
	valid, _ := os.ReadFile(files[0])
	f.Add(valid)
	f.Add([]byte(`{"signed":"c2hlYWY=","network":0}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, path := range files {
			err := os.WriteFile(path, b, 0o600)
			if err != nil {
				t.Fatal(err)
			}
		}
		if list, _ := partners.LoadList(dir, a.Cluster.ID); list != nil {
			t.Error("an unsigned list was accepted")
		}
		stored, orphans := partners.Stored(dir)
		if len(stored)+len(orphans) != 1 || len(stored) == 1 && (stored[0].Referrer == 0 || stored[0].Address() == "") {
			t.Errorf("got %+v and %v", stored, orphans)
		}
	})
}
