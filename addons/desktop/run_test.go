package desktop

import (
	"bytes"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/addons/desktop/manage"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/protocol"
)

// The volunteer is told what will run, even if the cluster has no projects or cannot be reached.
func TestSayAllowed(t *testing.T) {
	some := []protocol.ProjectView{{Name: "mine", Description: "counting"}, {Name: "yours"}}
	for _, c := range []struct {
		name     string
		rules    plan.Rules
		projects []protocol.ProjectView
		want     []string
		never    string
	}{
		{"all of some", plan.Rules{Projects: plan.Projects{AllowAll: true}}, some, []string{"mine                 counting (by ", "yours                no description", "and every future project"}, "none yet"},
		{"all of none", plan.Rules{Projects: plan.Projects{AllowAll: true}}, []protocol.ProjectView{}, []string{"    every future project, because you allowed all. The cluster has none yet."}, "    and"},
		{"all, unasked", plan.Rules{Projects: plan.Projects{AllowAll: true}}, nil, []string{"    every project of the cluster"}, "none yet"},
		{"one", plan.Rules{Projects: plan.Projects{Allow: []string{"mine"}}}, some, []string{"counting"}, "yours"},
		{"one, unasked", plan.Rules{Projects: plan.Projects{Allow: []string{"mine"}}}, nil, []string{"\n    mine\n"}, "has no such project"},
		{"one that is not there", plan.Rules{Projects: plan.Projects{Allow: []string{"nosuch"}}}, some, []string{":\n    nosuch               this cluster has no such project yet; it has mine, yours."}, "counting"},
		{"a native one", plan.Rules{Projects: plan.Projects{AllowAll: true, Native: []string{"mine"}}}, some, []string{"Native programs, which are isolated only by the kernel, are allowed for mine."}, "none yet"},
		{"nothing", plan.Rules{}, some, []string{"nothing: you have not allowed any projects. Available projects: mine, yours. You can allow projects while the client is running: sheaf client allow NAME"}, "counting"},
		{"nothing, unasked", plan.Rules{}, nil, []string{"nothing: you have not allowed any projects. You can allow projects"}, "Available projects"},
	} {
		var b bytes.Buffer
		c.rules.Cores, c.rules.Memory = 1, 1<<30
		sayAllowed(&app{Stdout: &b}, c.rules, c.projects)
		for _, want := range c.want {
			if !strings.Contains(b.String(), want) || strings.Contains(b.String(), c.never) {
				t.Errorf("%s: got\n%swant %q in it, and no %q", c.name, &b, want, c.never)
			}
		}
	}
}

// Flags override the saved rules, but --allow-native never takes a permission away.
func TestOwnRules(t *testing.T) {
	here := &plan.Machine{Cores: 4}
	for _, c := range []struct {
		name, kept       string
		allow, native    []string
		all              bool
		allowed, natives []string
	}{
		{"native, beside all", "projects: all", nil, []string{"walkers"}, true, nil, []string{"walkers"}},
		{"native, beside some", "projects: [a]\nnative: [a]", nil, []string{"b", "a"}, false, []string{"a", "b"}, []string{"a", "b"}},
		{"others than before", "projects: [a]\nnative: [a]", []string{"b"}, nil, false, []string{"b"}, nil},
		{"others, and native", "projects: all", []string{"b"}, []string{"c"}, false, []string{"b", "c"}, []string{"c"}},
		{"nothing", "projects: [a]\nnative: [a]", nil, nil, false, []string{"a"}, []string{"a"}},
	} {
		dir := t.TempDir()
		if err := os.WriteFile(manage.RulesFile(dir), []byte(c.kept), 0o600); err != nil {
			t.Fatal(err)
		}
		r, err := (&RunCommand{Data: dir, Allow: c.allow, AllowNative: c.native}).ownRules(here)
		if err != nil || r.AllowAll != c.all || !slices.Equal(r.Allow, c.allowed) || !slices.Equal(r.Native, c.natives) {
			t.Errorf("%s: all %v, %q, native %q, %v", c.name, r.AllowAll, r.Allow, r.Native, err)
		}
	}
}

func TestDoubts(t *testing.T) {
	for _, c := range []struct {
		rules plan.Rules
		want  string // in the only doubt; "": there is none
	}{
		{plan.Rules{Cores: 2, Memory: 1 << 30}, ""},
		{plan.Rules{Cores: 99, Memory: 1 << 30}, "This machine has 2 CPUs, so it runs no more tasks than that at once."},
		{plan.Rules{Cores: 1, Memory: 9 << 30}, "This machine has only 8.0 GiB available for tasks, so no task can use more than that."},
		{plan.Rules{Cores: 1, Memory: 1 << 20}, "Most jobs ask for 256.0 MiB"},
	} {
		got := limitWarnings(c.rules, &plan.Machine{Cores: 2, Memory: 8 << 30})
		if c.want == "" && len(got) != 0 || c.want != "" && (len(got) != 1 || !strings.Contains(got[0], c.want)) {
			t.Errorf("%+v: got %q, want %q", c.rules, got, c.want)
		}
	}
}
