package control

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/task"
)

func TestNativeConsent(t *testing.T) {
	projects := plan.Projects{Allow: []string{"old"}, Native: []string{"old"}}
	second := plan.Cluster{ID: task.ClusterID{2}, URL: "https://two.example", Weight: 1, Projects: projects}
	rules := plan.Rules{Projects: projects, Clusters: []plan.Cluster{second}, Cores: 1, Memory: 1 << 30}
	join := func(native string) Change {
		return Change{Join: &Join{URL: "https://three.example", ID: task.ClusterID{3}, Weight: 1, Native: []string{native}}}
	}
	for name, c := range map[string]struct {
		change Change
		want   string // each cluster's consents, or the start of the error
	}{
		"grant":            {Change{AllowNative: []string{"lab", "old"}}, "[[old lab] [old]]"},
		"grant all":        {Change{AllowNative: []string{All}}, "native programs must be allowed per project"},
		"plain allow":      {Change{Allow: []string{All, "lab"}}, "[[old] [old]]"},
		"withdraw":         {Change{DenyNative: []string{"old@two.example"}}, "[[old] []]"},
		"withdraw all":     {Change{DenyNative: []string{All}}, "[[] []]"},
		"withdraw a typo":  {Change{DenyNative: []string{"odl"}}, "you have not allowed native programs from odl"},
		"second cluster":   {Change{AllowNative: []string{"lab@two.example"}}, "[[old] [old lab]]"},
		"new cluster":      {join("lab"), "[[old] [old] [lab]]"},
		"all of a new one": {join(All), "native programs must be allowed per project"},
	} {
		r, err := c.change.Apply(rules, &plan.Machine{})
		consents := [][]string{r.Native}
		for _, k := range r.Clusters {
			consents = append(consents, k.Native)
		}
		got := fmt.Sprint(consents)
		if err != nil {
			got = err.Error()
		}
		if !strings.HasPrefix(got, c.want) || !r.Allows("old") {
			t.Errorf("%s: got %s with projects %q, want %s", name, got, r.Allow, c.want)
		}
	}
}
