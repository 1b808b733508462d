package desktop

import (
	"bytes"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/manage"
	"github.com/sheafgrid/sheaf/client/plan"
)

// The volunteer is told what will run, even if the cluster has no projects or cannot be reached.
func TestSayAllowed(t *testing.T) {
	some := []control.Project{{Name: "mine", About: "counting", Known: true}, {Name: "yours", Known: true}}
	for _, c := range []struct {
		name     string
		rules    plan.Rules
		projects []control.Project
		want     []string
		never    string
	}{
		{"all of some", plan.Rules{Projects: plan.Projects{AllowAll: true}}, some, []string{"mine                 counting (by ", "yours                no description", "including future ones"}, "none yet"},
		{"all of none", plan.Rules{Projects: plan.Projects{AllowAll: true}}, []control.Project{}, []string{"    every project of the cluster, including future ones"}, "    and"},
		{"all, unasked", plan.Rules{Projects: plan.Projects{AllowAll: true}}, nil, []string{"    every project of the cluster"}, "none yet"},
		{"one", plan.Rules{Projects: plan.Projects{Allow: []string{"mine"}}}, some, []string{"counting"}, "yours"},
		{"one, unasked", plan.Rules{Projects: plan.Projects{Allow: []string{"mine"}}}, nil, []string{"\n    mine\n"}, "has no project"},
		{"one that is not there", plan.Rules{Projects: plan.Projects{Allow: []string{"nosuch"}}}, some, []string{"The cluster has no project nosuch yet."}, "counting"},
		{"a native one", plan.Rules{Projects: plan.Projects{AllowAll: true, Native: []string{"mine"}}}, some, []string{"Native programs, which are isolated only by the kernel, are allowed for mine."}, "none yet"},
		{"nothing", plan.Rules{}, some, []string{"nothing: you have not allowed any projects.", "sheaf client allow NAME", "available   mine, yours"}, "counting"},
		{"nothing, unasked", plan.Rules{}, nil, []string{"nothing: you have not allowed any projects. To allow one"}, "available"},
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
