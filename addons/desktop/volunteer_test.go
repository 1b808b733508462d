package desktop

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/machine"
	"github.com/sheafgrid/sheaf/addons/desktop/manage"
	"github.com/sheafgrid/sheaf/addons/desktop/settings"
	"github.com/sheafgrid/sheaf/client/journal"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Without --data, commands use the user's own client, or else the system-wide service.
func TestClientHere(t *testing.T) {
	dir := t.TempDir()
	own, service := filepath.Join(dir, "own"), filepath.Join(dir, "service")
	for _, k := range []struct{ made, want string }{{"", own}, {service, filepath.Join(service, "client")}, {own, own}} {
		if k.made != "" {
			if err := os.Mkdir(k.made, 0o700); err != nil {
				t.Fatal(err)
			}
		}
		if got := chooseData(own, service); got != k.want {
			t.Errorf("once %q is there: %s, want %s", k.made, got, k.want)
		}
	}
}

// Limits can be set before the first start, but a client that never ran cannot be paused.
func TestLimitsBeforeTheFirstStart(t *testing.T) {
	f := dataFlag{Data: filepath.Join(t.TempDir(), "new")}
	var out bytes.Buffer
	a := &app{Stdout: &out, Context: t.Context()}
	if err := (&pauseCommand{dataFlag: f}).Run(a); !errors.Is(err, control.ErrNotRunning) {
		t.Errorf("a pause: %v", err)
	}
	if err := (&setCommand{Settings: []string{"region=Bavaria"}, dataFlag: f}).Run(a); err == nil {
		t.Error("a region that is none is kept")
	}
	if _, err := os.Stat(f.Data); err == nil {
		t.Error("what was refused leaves a folder")
	}
	if err := (&setCommand{Settings: []string{"region=DE"}, dataFlag: f}).Run(a); err != nil {
		t.Fatal(err)
	}
	here := machine.Here()
	r, err := (&RunCommand{Data: f.Data, Allow: []string{"a"}}).ownRules(here)
	if err != nil || r.Region != "DE" || r.When.Battery != settings.Usual(here).When.Battery || !r.Allows("a") {
		t.Errorf("the first start has %+v, %v", r, err)
	}
}

// An owner who allowed all projects and then denies one is told that future projects are no longer allowed.
func TestDenyOneOfAll(t *testing.T) {
	for name, c := range map[string]struct {
		before, now control.Rules
		fewer       bool
	}{
		"one of all":             {control.Rules{All: true}, control.Rules{Projects: []string{"a"}}, true},
		"one of some":            {control.Rules{Projects: []string{"a", "b"}}, control.Rules{Projects: []string{"a"}}, false},
		"of another cluster":     {control.Rules{All: true, Projects: []string{"all@x:1"}}, control.Rules{All: true, Projects: []string{"a@x:1"}}, true},
		"one of some of another": {control.Rules{All: true, Projects: []string{"a@x:1"}}, control.Rules{All: true}, false},
	} {
		if got := allowsFewer(control.Status{Rules: c.before}, c.now, nil); got != c.fewer {
			t.Errorf("%s: %v", name, got)
		}
	}
}

// A stopped client lists the tasks that it will resume.
func TestTasksOfAClientThatDoesNotRun(t *testing.T) {
	f := dataFlag{Data: t.TempDir()}
	if err := os.WriteFile(manage.RulesFile(f.Data), []byte("projects: all"), 0o600); err != nil {
		t.Fatal(err)
	}
	tasks := func() string {
		var out bytes.Buffer
		if err := (&tasksCommand{f}).Run(&app{Stdout: &out, Context: t.Context()}); err != nil {
			t.Fatal(err)
		}
		return out.String()
	}
	if got := tasks(); !strings.HasPrefix(got, "The client is not running.") || strings.Contains(got, "none") {
		t.Errorf("nothing is known, and it says %q", got)
	}
	j, err := journal.Open(filepath.Join(f.Data, "journal.db"))
	if err != nil {
		t.Fatal(err)
	}
	held := func(id task.AttemptID) journal.Held {
		return journal.Held{Attempt: protocol.Attempt{ID: id, Task: task.Task{Index: uint64(id)}, Version: protocol.Signed{Project: "primes", App: "count"}}, Deadline: time.Now()}
	}
	if err := errors.Join(
		j.SetOwner(journal.Owner{Cluster: task.ClusterID{1}}), j.OpenSession(1, 1), j.Sent(journal.Request{Number: 1}),
		j.Answered(1, journal.Answer{Accepted: []journal.Held{held(41), held(42)}}),
		j.Finish(journal.Result{Report: protocol.Report{Attempt: 42}}), j.Close(),
	); err != nil {
		t.Fatal(err)
	}
	got := tasks()
	for _, want := range []string{"The client is not running.", "primes/count  41", "Saved until the client next starts", "primes/count  42", "will report it when it next starts"} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is not in\n%s", want, got)
		}
	}
}

func TestInvalidSettingHasUsageCode(t *testing.T) {
	for _, setting := range []string{"cores=many", "cores=-1", "celsius=0", "region=Bavaria", "core=2"} {
		var out bytes.Buffer
		a := &app{Stdout: &out, Context: t.Context(), JSON: true}
		set := setCommand{Settings: []string{"gpu=no", setting}, dataFlag: dataFlag{Data: t.TempDir()}}
		exit := cli.Report(a, set.Run(a))
		if exit != terminal.ExitFailed || !strings.Contains(out.String(), `"code":"usage"`) {
			t.Errorf("%s: exit code %d, output %s", setting, exit, &out)
		}
	}
}

func TestFingerprintsAppearOnlyInJSON(t *testing.T) {
	f, pin := dataFlag{Data: filepath.Join(t.TempDir(), "new")}, task.Digest{7}
	var out bytes.Buffer
	a := &app{Stdout: &out, Context: t.Context()}
	join := control.Join{URL: protocol.Address{Base: "https://south.test", Pin: pin}.String(), ID: task.ClusterID{1}, Weight: 1}
	err := errors.Join(
		(&setCommand{Settings: []string{"region=DE"}, dataFlag: f}).Run(a),
		f.change(a, control.Change{Join: &join}, "Joined."),
		f.change(a, control.Change{AllowNative: []string{"stars@south.test"}}, "Allowed."),
	)
	if err != nil {
		t.Fatal(err)
	}
	for _, a.JSON = range []bool{false, true} {
		for _, run := range []func(*app) error{(&statusCommand{f}).Run, (&clustersCommand{[]string{"south.test=3"}, f}).Run} {
			out.Reset()
			err := run(a)
			if err != nil || !strings.Contains(out.String(), "south.test") || strings.Contains(out.String(), pin.String()) != a.JSON {
				t.Errorf("JSON %t: got %v:\n%s", a.JSON, err, &out)
			}
		}
	}
}

func TestStatusShowsCreditAtPartners(t *testing.T) {
	var out bytes.Buffer
	south := control.Partner{Name: "south.test", Title: "South", Totals: &protocol.Totals{Account: protocol.Tally{Credit: 72, Valid: 36}}}
	sayTotals(&app{Stdout: &out}, control.Status{Clusters: []control.Cluster{{Totals: &protocol.Totals{}}}, Partners: []control.Partner{south}})
	if got := out.String(); !strings.Contains(got, "0 confirmed at home") || !strings.Contains(strings.Join(strings.Fields(got), " "), "South (south.test) reports your account's credit: 72 confirmed") {
		t.Error(got)
	}
}
