package desktop

import (
	"bytes"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/manage"
	"github.com/sheafgrid/sheaf/addons/desktop/rules"
	"github.com/sheafgrid/sheaf/addons/desktop/settings"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
)

var laptop = &plan.Machine{Cores: 8, Memory: 12 << 30, Senses: plan.Senses{Known: plan.AllSenses}}

// startWith does to the rules what a start with some flags does, and returns them with what the client said.
func startWith(t *testing.T, dir string, c RunCommand) (plan.Rules, string) {
	t.Helper()
	var said bytes.Buffer
	c.Data = dir
	c.skipRepeatedFlags(&app{Stdout: &said})
	r, err := c.ownRules(laptop)
	if err == nil {
		err = rules.Save(manage.RulesFile(dir), r, laptop)
	}
	if err == nil {
		err = c.given.Save(dir)
	}
	if err != nil {
		t.Fatal(err)
	}
	return r, said.String()
}

func changeRules(t *testing.T, dir string, c control.Change) plan.Rules {
	t.Helper()
	r, err := rules.Load(manage.RulesFile(dir), laptop)
	if err == nil {
		r, err = c.Apply(r, laptop)
	}
	if err == nil {
		err = rules.Save(manage.RulesFile(dir), r, laptop)
	}
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestAFlagAtTheFirstStartChangesOnlyItsSetting(t *testing.T) {
	for name, c := range map[string]RunCommand{"cores": {Cores: 1}, "memory_mib": {Memory: new(cli.Size(1 << 29))}, "gpu": {GPU: true}} {
		plain, _ := startWith(t, t.TempDir(), RunCommand{})
		flagged, _ := startWith(t, t.TempDir(), c)
		before := settings.Of(&plain)
		for i, s := range settings.Of(&flagged) {
			if changed := s != before[i]; changed != (s.Name == name) {
				t.Errorf("with the flag for %s, %s is %q; without it, %q", name, s.Name, s.Value, before[i].Value)
			}
		}
	}
}

func TestTheSameFlagsKeepLaterChanges(t *testing.T) {
	dir := t.TempDir()
	flags := RunCommand{
		Join: []string{"https://a.example"}, Allow: []string{"a", "b"}, AllowNative: []string{"b"},
		Cores: 4, Memory: new(cli.Size(1 << 30)), GPU: true, Partners: true,
	}
	for range 2 {
		if _, said := startWith(t, dir, flags); said != "" {
			t.Errorf("nothing was changed, but the client says %q", said)
		}
	}
	want := changeRules(t, dir, control.Change{
		AllowNative: []string{"c"}, DenyNative: []string{"b"}, Deny: []string{"a"}, Partners: new(false),
		Set: []control.Setting{{Name: "cores", Value: "2"}, {Name: "memory_mib", Value: "512"}, {Name: "gpu", Value: "no"}},
	})
	startWith(t, dir, RunCommand{}) // as a background client does
	if got, said := startWith(t, dir, flags); !reflect.DeepEqual(got, want) || !strings.Contains(said, "Keeping the settings") {
		t.Errorf("got  %+v\nwant %+v\nand the client says %q", got, want, said)
	}

	flags.Cores, want.Cores = 3, 3
	if got, _ := startWith(t, dir, flags); !reflect.DeepEqual(got, want) {
		t.Errorf("with only --cores changed:\ngot  %+v\nwant %+v", got, want)
	}
	if err := os.Remove(manage.RulesFile(dir)); err != nil {
		t.Fatal(err)
	}
	if got, _ := startWith(t, dir, flags); got.Cores != 3 || !got.AllowsNative("b") {
		t.Errorf("after the rules were deleted, the flags give %+v", got)
	}
}

func TestOtherProjectsInTheFlagsWithdrawOnlyWhatTheyMust(t *testing.T) {
	dir := t.TempDir()
	startWith(t, dir, RunCommand{Allow: []string{"all"}, AllowNative: []string{"flagged"}})
	changeRules(t, dir, control.Change{AllowNative: []string{"granted", "dropped"}})
	got, _ := startWith(t, dir, RunCommand{Allow: []string{"flagged", "granted"}})
	if got.AllowAll || !slices.Equal(got.Native, []string{"granted"}) {
		t.Errorf("got %+v", got.Projects)
	}
}

// A data directory of an earlier release has no record of the flags, and that of a later one may have another format.
func TestNativePermissionsSurviveWithoutARecordOfTheFlags(t *testing.T) {
	for _, record := range []string{"", "{", `{"format":2,"cores":1}`} {
		dir := t.TempDir()
		for name, text := range map[string]string{rules.FileName: "projects: all\nnative: [a]\ncores: 4", "flags.json": record} {
			if text == "" {
				continue
			}
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if got, _ := startWith(t, dir, RunCommand{Allow: []string{"all"}, Cores: 1}); !got.AllowsNative("a") || got.Cores != 1 {
			t.Errorf("with the record %q: %+v", record, got)
		}
	}
}
