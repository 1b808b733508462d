package control

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/diary"
	"github.com/sheafgrid/sheaf/client/plan"
)

// TestChangesOfRules: what becomes of rules with a change, or why it cannot be meant.
func TestChangesOfRules(t *testing.T) {
	yes, no := true, false
	three, wrong := []Setting{{"cores", "3"}}, []Setting{{"cores", "-1"}}
	until := time.Date(2026, 12, 24, 18, 0, 0, 0, time.UTC)
	some := plan.Rules{Projects: plan.Projects{Allow: []string{"alpha", "beta"}, Native: []string{"beta"}}, Cores: 2, Memory: 1 << 30}
	weighed := plan.Rules{Projects: plan.Projects{Allow: []string{"alpha", "beta"}, Weights: map[string]int{"alpha": 2}}, Cores: 2, Memory: 1 << 30}
	every := plan.Rules{Projects: plan.Projects{AllowAll: true}, Cores: 2, Memory: 1 << 30}
	tests := map[string]struct {
		rules   plan.Rules
		change  Change
		holds   func(plan.Rules) bool
		refused string
	}{
		"nothing changes by itself": {some, Change{}, func(r plan.Rules) bool { return len(r.Allow) == 2 && r.Cores == 2 && !r.Paused }, ""},
		"a pause with an end":       {some, Change{Paused: &yes, PausedUntil: &until}, func(r plan.Rules) bool { return r.Paused && r.PausedUntil.Equal(until) }, ""},
		"a pause without one forgets the last end": {
			plan.Rules{Paused: true, PausedUntil: until, Cores: 2, Memory: 1 << 30},
			Change{Paused: &yes},
			func(r plan.Rules) bool { return r.Paused && r.PausedUntil.IsZero() }, "",
		},
		"resumed":                           {plan.Rules{Paused: true, Cores: 2, Memory: 1 << 30}, Change{Paused: &no}, func(r plan.Rules) bool { return !r.Paused }, ""},
		"one more project, once":            {some, Change{Allow: []string{"gamma", "alpha"}}, func(r plan.Rules) bool { return strings.Join(r.Allow, " ") == "alpha beta gamma" }, ""},
		"every project":                     {some, Change{Allow: []string{"all"}}, func(r plan.Rules) bool { return r.AllowAll }, ""},
		"a denied one may not run natively": {some, Change{Deny: []string{"beta"}}, func(r plan.Rules) bool { return len(r.Allow) == 1 && len(r.Native) == 0 }, ""},
		"none at all":                       {every, Change{Deny: []string{"all"}}, func(r plan.Rules) bool { return !r.AllowAll && len(r.Allow) == 0 }, ""},
		"one of all":                        {every, Change{Deny: []string{"beta"}}, nil, "sheaf client deny all"},
		"one that is not allowed":           {some, Change{Deny: []string{"gamma"}}, nil, "gamma is not in the list of allowed projects"},
		"cores while it is used":            {some, Change{Set: []Setting{{"cores_in_use", "0"}}}, func(r plan.Rules) bool { return r.When.HeedUser && r.When.Grace == plan.UsualGrace }, ""},
		"a weight":                          {some, Change{Allow: []string{"gamma"}, Weights: map[string]int{"gamma": 3}}, func(r plan.Rules) bool { return r.Weight("gamma") == 3 && r.Part("gamma") == 60 }, ""},
		"a weight of one of all":            {every, Change{Allow: []string{"gamma"}, Weights: map[string]int{"gamma": 3}}, func(r plan.Rules) bool { return r.AllowAll && r.Part("gamma") == 75 && r.Part("beta") == 0 }, ""},
		"a weight is taken back":            {weighed, Change{Weights: map[string]int{"alpha": 0}}, func(r plan.Rules) bool { return len(r.Weights) == 0 }, ""},
		"a weight goes with its project":    {weighed, Change{Deny: []string{"alpha"}}, func(r plan.Rules) bool { return len(r.Weights) == 0 }, ""},
		"another keeps it":                  {weighed, Change{Allow: []string{"gamma"}}, func(r plan.Rules) bool { return r.Weights["alpha"] == 2 }, ""},
		"a weight of one not allowed":       {some, Change{Weights: map[string]int{"gamma": 3}}, nil, "not allowed"},
		"too large a weight":                {some, Change{Weights: map[string]int{"beta": 101}}, nil, "from 1 to 100"},
		"cores":                             {some, Change{Set: three}, func(r plan.Rules) bool { return r.Cores == 3 }, ""},
		"a preset, then one's own":          {some, Change{Preset: "quiet", Set: three}, func(r plan.Rules) bool { return r.Cores == 3 && r.When.Grace > 0 }, ""},
		"no preset":                         {some, Change{Preset: "loud"}, nil, "quiet, standard, max"},
		"any network":                       {some, Change{Set: []Setting{{"network_mib_per_day", " Any "}}}, func(r plan.Rules) bool { return r.When.Volume == 0 }, ""},
		"no network":                        {some, Change{Set: []Setting{{"network_mib_per_day", "0"}}}, nil, `network_mib_per_day: invalid value "0": expected 1 or more, or any`},
		"less than counts":                  {some, Change{Set: []Setting{{"network_mib_per_day", "500 KiB"}}}, nil, "expected 1 or more, or any"},
		"no other programs":                 {some, Change{Set: []Setting{{"others_percent", "0 %"}}}, nil, "expected 1 or more, or any"},
		"no sun":                            {some, Change{Set: []Setting{{"solar_watts", "0"}}}, nil, "expected 1 or more, or any"},
		"fewer than no cores":               {some, Change{Set: wrong}, nil, "cores"},
	}
	for name, c := range tests {
		t.Run(name, func(t *testing.T) {
			before := strings.Join(c.rules.Allow, " ")
			got, err := c.change.Apply(c.rules, &plan.Machine{Cores: 8})
			switch {
			case c.refused != "":
				if err == nil || !strings.Contains(err.Error(), c.refused) {
					t.Errorf("refused with %v, want %q in it", err, c.refused)
				}
			case err != nil:
				t.Error(err)
			case !c.holds(got):
				t.Errorf("rules are now %+v", got)
			}
			if strings.Join(c.rules.Allow, " ") != before {
				t.Error("the rules that hold were changed in place")
			}
		})
	}
}

// machine is one whose rules change, and nothing else.
type machine struct{ rules plan.Rules }

func (m *machine) Status() Status { return Status{Rules: Rules{Paused: m.rules.Paused}} }

func (m *machine) Change(_ context.Context, c Change) (err error) {
	rules, err := c.Apply(m.rules, &plan.Machine{Cores: 8})
	if err == nil {
		m.rules = rules
	}
	return err
}

func (*machine) Projects(context.Context) ([]Project, error) {
	return nil, errors.New("the cluster does not answer")
}
func (*machine) Credit(context.Context) Credit { return Credit{Earnings: Earnings{Wrong: 7}} }
func (*machine) Energy() []diary.Day           { return []diary.Day{{Day: "2026-12-20", Results: 3}} }
func (*machine) Log() []Line                   { return nil }
func (*machine) Login(int) string              { return "" }

// TestSocket: an owner's words reach the client that runs with a folder, also where its path is
// too long for a socket, and where a killed client has left its own.
func TestSocket(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	for name, dir := range map[string]string{
		"as usual":    t.TempDir(),
		"a long path": filepath.Join(t.TempDir(), strings.Repeat("Zoë Müller/", 30)),
	} {
		t.Run(name, func(t *testing.T) {
			if err := os.MkdirAll(dir, 0o700); err != nil {
				t.Fatal(err)
			}
			if _, err := Ask(t.Context(), dir, nil); !errors.Is(err, ErrNotRunning) {
				t.Fatalf("asked where none runs: %v", err)
			}
			leaveStaleEndpoint(t, dir)
			listener, err := Listen(dir)
			if err != nil {
				t.Fatal(err)
			}
			ctx := Stoppable(t.Context())
			served := make(chan error, 1)
			go func() { served <- Serve(ctx, listener, &machine{plan.Rules{Cores: 1, Memory: 1 << 30}}) }()
			t.Setenv("TMPDIR", t.TempDir()) // another session of its owner
			yes, wrong := true, []Setting{{"cores", "-1"}}
			status, err := Ask(ctx, dir, &Change{Paused: &yes})
			if err != nil || !status.Rules.Paused {
				t.Errorf("paused: %+v, %v", status.Rules, err)
			}
			later := map[string]bool{"from_a_later_version": true}
			for _, change := range []any{later, map[string]any{"join": later}} {
				_, err = post[Status](ctx, dir, "/rules", change)
				if err == nil || !strings.Contains(err.Error(), "restart it") {
					t.Errorf("%v, which the client does not know: %v", change, err)
				}
			}
			if _, err := Ask(ctx, dir, &Change{Set: wrong}); err == nil || !strings.Contains(err.Error(), "core") {
				t.Errorf("fewer than no cores: %v", err)
			}
			if c, err := AskCredit(ctx, dir); err != nil || c.Wrong != 7 {
				t.Errorf("credit: %+v, %v", c, err)
			}
			if d, err := AskEnergy(ctx, dir); err != nil || len(d) != 1 || d[0].Results != 3 {
				t.Errorf("energy: %+v, %v", d, err)
			}
			if _, err := AskProjects(ctx, dir); err == nil || err.Error() != "the cluster does not answer" {
				t.Errorf("projects: %v", err)
			}
			if err := AskStop(t.Context(), dir); err != nil {
				t.Fatal(err)
			}
			if err := <-served; err != nil {
				t.Error(err)
			}
			if _, err := Ask(t.Context(), dir, nil); !errors.Is(err, ErrNotRunning) {
				t.Errorf("asked after its end: %v", err)
			}
		})
	}
}

// TestFrozenClient: one that takes the call and says nothing is told from one that does not run.
func TestFrozenClient(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	dir := t.TempDir()
	listener, err := Listen(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	if err := os.WriteFile(filepath.Join(dir, "lock"), []byte("4711\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if _, err := Ask(ctx, dir, nil); !errors.Is(err, ErrSilent) || !strings.Contains(err.Error(), "stop the client (process 4711) and restart") || strings.Contains(err.Error(), "context") {
		t.Errorf("got %v", err)
	}
}

// TestWhyNobodyAnswers: who may not ask is told who may, and not that no client runs.
func TestWhyNobodyAnswers(t *testing.T) {
	for cause, want := range map[syscall.Errno]error{syscall.EACCES: ErrForeign, syscall.ENOENT: ErrNotRunning, syscall.ECONNREFUSED: ErrNotRunning} {
		err := explained(&net.OpError{Op: "dial", Net: "unix", Err: os.NewSyscallError("connect", cause)}, "/data")
		if !errors.Is(err, want) || errors.Is(err, fs.ErrPermission) || !strings.Contains(err.Error(), "/data") {
			t.Errorf("%v: got %v, want %v", cause, err, want)
		}
	}
}

func TestTheGPULeavesTheDiskLimitAlone(t *testing.T) {
	var r plan.Rules
	for _, s := range []Setting{{Name: "disk_mib", Value: "10240"}, {Name: "gpu", Value: "yes"}} {
		c := Change{Set: []Setting{s}}
		changed, err := c.Apply(r, &plan.Machine{})
		if err != nil || changed.Room() != 10240<<20 {
			t.Fatalf("after %+v: %d bytes, %v", s, changed.Room(), err)
		}
		r = changed
	}
}
