package control_test

import (
	"reflect"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/rules"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/task"
)

// TestClustersOfAClient: what its owner says of clusters, one after the other, and what the rules'
// file has then. A project that is allowed in one cluster is not in another one (V2).
func TestClustersOfAClient(t *testing.T) {
	a, b := task.ClusterID{1}, task.ClusterID{2}
	join := func(id task.ClusterID, url string, allow ...string) control.Change {
		return control.Change{Join: &control.Join{ID: id, URL: url, Weight: 2, Allow: allow}}
	}
	r := plan.Rules{Cores: 4, Memory: 1 << 30, Projects: plan.Projects{Allow: []string{"primes"}, Native: []string{"primes"}}, When: plan.Conditions{}}
	for _, c := range []struct {
		change control.Change
		wrong  string // what is refused
		allows string // of the first cluster, of a and of b, who may compute
	}{
		{join(a, "https://a.example/", "digits"), "", "primes|digits|"},
		{join(a, "https://other.example"), "is the cluster a.example, which this machine", ""},
		{join(b, "https://a.example"), "now serves a different cluster", ""},
		{join(b, "http://b:77"), "", "primes|digits|"},
		{control.Change{Allow: []string{"digits", "primes@b:77"}}, "", "primes digits|digits|primes"},
		{control.Change{Allow: []string{"digits@c"}}, "has not joined a cluster named c", ""},
		{control.Change{Deny: []string{"digits@a.example"}}, "", "primes digits||primes"},
		{control.Change{Allow: []string{"all@a.example"}}, "", "primes digits|primes digits|primes"},
		{control.Change{Deny: []string{"digits@a.example"}}, "digits@a.example cannot be denied individually", ""},
		{control.Change{Weigh: []control.Setting{{Name: "b:77", Value: "7"}, {Name: control.First, Value: "3"}}}, "", "primes digits|primes digits|primes"},
		{control.Change{Weigh: []control.Setting{{Name: "b:77", Value: "101"}}}, "invalid weight", ""},
		{control.Change{Weights: map[string]int{"digits": 4, "digits@a.example": 3}}, "", "primes digits|primes digits|primes"},
		{control.Change{Weights: map[string]int{"digits@b:77": 3}}, "cluster b:77: weights: the project \"digits\" is not allowed", ""},
		{control.Change{Weights: map[string]int{"primes@b:77": 101}}, "invalid weight 101", ""},
		{control.Change{Leave: control.First}, "", "|primes digits|primes"},
		{control.Change{Allow: []string{"primes"}}, "cluster too, as in primes@a.example", ""},
		{control.Change{Leave: "a.example"}, "", "||primes"},
		{control.Change{Leave: "b:77"}, "the client's only cluster", ""},
		{control.Change{Join: &control.Join{First: true, ID: task.ClusterID{9}, URL: "http://x", Weight: 1, Allow: []string{"all"}}}, "", "primes digits||primes"},
		{control.Change{Deny: []string{control.All}}, "", "||"},
	} {
		next, err := c.change.Apply(r, &plan.Machine{Cores: 4})
		if c.wrong != "" {
			if err == nil || !strings.Contains(err.Error(), c.wrong) {
				t.Errorf("%+v: %v, want %q", c.change, err, c.wrong)
			}
			continue
		}
		if err != nil {
			t.Fatalf("%+v: %v", c.change, err)
		}
		r = next
		if w := r.Of(a).Weights["digits"]; w != 0 && w != 3 || r.Weights["digits"] == 3 {
			t.Errorf("%+v: the weights are %v and %v", c.change, r.Weights, r.Of(a).Weights)
		}
		var allowed []string
		for _, id := range []task.ClusterID{{}, a, b} {
			of, names := r.Of(id), []string{}
			for _, p := range []string{"primes", "digits"} {
				if of.Allows(p) {
					names = append(names, p)
				}
			}
			if of.Finishing == r.Has(id) {
				t.Errorf("%+v: cluster %s finishes: %v", c.change, id, of.Finishing)
			}
			allowed = append(allowed, strings.Join(names, " "))
		}
		if got := strings.Join(allowed, "|"); got != c.allows {
			t.Errorf("%+v: %s may compute, want %s", c.change, got, c.allows)
		}
		again, err := rules.Parse(rules.Encode(r), &plan.Machine{})
		if err != nil || string(rules.Encode(again)) != string(rules.Encode(r)) || !reflect.DeepEqual(again.Of(b).Allow, r.Of(b).Allow) && len(r.Of(b).Allow) > 0 || !reflect.DeepEqual(again.Of(a).Weights, r.Of(a).Weights) {
			t.Errorf("it is read as %+v, %v, from\n%s", again, err, rules.Encode(r))
		}
	}
}

func TestShortProjectNames(t *testing.T) {
	pinned := "b:77/#sha256=" + strings.Repeat("1", 64)
	for _, c := range []struct {
		left       bool
		said, want string
	}{
		{false, "primes", "primes"},
		{false, "primes@b:77", "primes@" + pinned},
		{false, "primes@" + pinned, "primes@" + pinned},
		{true, "primes", "primes@" + pinned},
		{true, "primes@c", "primes@c"},
		{true, "primes@b:77/#sha256=2", "primes@b:77/#sha256=2"},
	} {
		r := plan.Rules{Left: c.left, Clusters: []plan.Cluster{{ID: task.ClusterID{2}, URL: "https://" + pinned, Weight: 1}}}
		s := control.Status{Clusters: []control.Cluster{{Name: pinned}}}
		if !c.left {
			s.Clusters = append(s.Clusters, control.Cluster{Name: "a", First: true})
		}
		change := control.Change{Allow: []string{c.said}}
		next, err := change.Apply(r, &plan.Machine{})
		if got := s.Qualify(c.said); got != c.want || next.Clusters[0].Allows("primes") != strings.HasSuffix(c.want, pinned) {
			t.Errorf("%+v: the name is %s, and the rules have %+v (%v)", c, got, next.Clusters, err)
		}
	}
}
