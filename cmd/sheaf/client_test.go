package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/client/control"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// A volunteer hears what work passes by, and how to allow it where that would
// help.
func TestScreenTellsOfWorkThatPassesBy(t *testing.T) {
	for _, c := range []struct {
		why      task.Reason
		noNative bool
		allow    bool
	}{{task.ReasonNative, false, true}, {task.ReasonNative, true, false}, {task.ReasonPlatform, false, false}} {
		var out bytes.Buffer
		s := newClientScreen(&app{Stdout: &out})
		s.noNative = c.noNative
		s.show(client.Event{Kind: client.EventPassedBy, Text: c.why.Sentence(), Reason: c.why})
		if got := out.String(); !strings.Contains(got, c.why.Sentence()) || strings.Contains(got, "--allow-native PROJECT") != c.allow {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

// In a file or the system's journal, too, there are only sentences, and each trouble stands once.
func TestLogWithoutATerminal(t *testing.T) {
	var both bytes.Buffer
	s := newClientScreen(&app{Stdout: &both, Stderr: &both})
	log := s.logger(false)
	log.Warn("client", "event", "trouble", "text", "The disk is full.")
	s.show(client.Event{Kind: client.EventTrouble, Text: "The disk is full."})
	log.Warn("a mirror is not used", "error", errors.New("it lies"))
	want := regexp.MustCompile(`^[0-9:]{8}  The disk is full\.\n[0-9:]{8}  A mirror is not used: it lies\.\n$`)
	if !want.Match(both.Bytes()) {
		t.Errorf("the log is:\n%s", &both)
	}
}

// How things stand is whole, however long it is, and what happened stands above it.
func TestScreenShowsAllOfAReason(t *testing.T) {
	var out bytes.Buffer
	s := newClientScreen(&app{Stdout: &out})
	s.width = 40
	long := "The coordinators have no room for results now; they are sent later. Their operator has to make room."
	s.state(control.Status{Host: "h", Text: long})
	if s.drawn < 3 || !strings.Contains(strings.Join(strings.Fields(out.String()), " "), long) {
		t.Errorf("in %d lines:\n%s", s.drawn, out.String())
	}
	drawn := s.drawn
	out.Reset()
	log := s.logger(false)
	log.Warn("client", "event", "trouble", "text", "it is shown as an event")
	log.Info("nobody needs to know")
	log.Warn("a mirror is not used", "mirror", "http://m", "error", errors.New("it lies"))
	want := strings.Repeat("\x1b[A", drawn-1) + "\x1b[J"
	if got := out.String(); !strings.HasPrefix(got, "\r"+want) || !strings.Contains(got, "  A mirror is not used:") || !strings.HasSuffix(got, "it lies.\n") || strings.Contains(got, "event") {
		t.Errorf("a warning is written as %q", got)
	}
	if s.drawn != 0 {
		t.Errorf("%d lines would be taken back again", s.drawn)
	}
}

func TestPageAddress(t *testing.T) {
	for text, want := range map[string]string{
		"7781": "127.0.0.1:7781", "127.0.0.1:7780": "127.0.0.1:7780", "localhost:80": "localhost:80", "[::1]:7780": "[::1]:7780",
		"0.0.0.0:7780": "", "example.org:80": "", "70000": "", "0": "", "": "", "on": "",
	} {
		host, port, err := pageAddress(text)
		if got := net.JoinHostPort(host, port); (err == nil) != (want != "") || err == nil && got != want {
			t.Errorf("--page %s: %s, %v", text, got, err)
		}
	}
}

// A cluster that nobody led for a day, or to which nobody has come since, is late, and no
// machine's clock is wrong for that.
func TestDoctorBelievesTheClock(t *testing.T) {
	here := time.Date(2026, 6, 1, 12, 0, 0, 0, time.UTC)
	for behind, want := range map[time.Duration]bool{-24 * time.Hour: true, 0: true, clockOff: true, clockOff + time.Second: false, time.Hour: false} {
		if f := clockFinding(here, here.Add(behind)); f.OK != want {
			t.Errorf("a clock that is %s behind the cluster's: %+v", behind, f)
		}
	}
}

// TestClientHere: who names no client means their own, or else the service of the whole machine.
func TestClientHere(t *testing.T) {
	dir := t.TempDir()
	own, service := filepath.Join(dir, "own"), filepath.Join(dir, "service")
	for _, k := range []struct{ made, want string }{{"", own}, {service, filepath.Join(service, "client")}, {own, own}} {
		if k.made != "" {
			if err := os.Mkdir(k.made, 0o700); err != nil {
				t.Fatal(err)
			}
		}
		if got := clientHere(own, service); got != k.want {
			t.Errorf("once %q is there: %s, want %s", k.made, got, k.want)
		}
	}
}

// A volunteer is told what will run, also by a cluster that has nothing yet and
// where nobody could be asked.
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
		{"one, unasked", plan.Rules{Projects: plan.Projects{Allow: []string{"mine"}}}, nil, []string{"\n    mine\n"}, "does not have"},
		{"one that is not there", plan.Rules{Projects: plan.Projects{Allow: []string{"nosuch"}}}, some, []string{":\n    nosuch               this cluster does not have it yet; it has mine, yours."}, "counting"},
		{"a native one", plan.Rules{Projects: plan.Projects{AllowAll: true, Native: []string{"mine"}}}, some, []string{"Native programs, which only the kernel holds back, may run of mine."}, "none yet"},
		{"nothing", plan.Rules{}, some, []string{"nothing: you have allowed no project. Projects here: mine, yours. Allow some while it runs: sheaf client allow NAME"}, "counting"},
		{"nothing, unasked", plan.Rules{}, nil, []string{"nothing: you have allowed no project. Allow some"}, "Projects here"},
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

// What is said at a start, beside what is kept. Native programs are a further right: naming a project
// for them takes none away.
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
		if err := os.WriteFile(rulesPath(dir), []byte(c.kept), 0o600); err != nil {
			t.Fatal(err)
		}
		r, err := (&clientCommand{Data: dir, Allow: c.allow, AllowNative: c.native}).ownRules(here)
		if err != nil || r.AllowAll != c.all || !slices.Equal(r.Allow, c.allowed) || !slices.Equal(r.Native, c.natives) {
			t.Errorf("%s: all %v, %q, native %q, %v", c.name, r.AllowAll, r.Allow, r.Native, err)
		}
	}
}

// Limits can be chosen before a client was ever started; it is not taken for one that pauses.
func TestLimitsBeforeTheFirstStart(t *testing.T) {
	f := steerFlags{Data: filepath.Join(t.TempDir(), "new")}
	var out bytes.Buffer
	a := &app{Stdout: &out, Context: t.Context()}
	if err := (&clientPauseCommand{steerFlags: f}).Run(a); !errors.Is(err, control.ErrNotRunning) {
		t.Errorf("a pause: %v", err)
	}
	if err := (&clientSetCommand{Settings: []string{"region=Bavaria"}, steerFlags: f}).Run(a); err == nil {
		t.Error("a region that is none is kept")
	}
	if _, err := os.Stat(f.Data); err == nil {
		t.Error("what was refused leaves a folder")
	}
	if err := (&clientSetCommand{Settings: []string{"region=DE"}, steerFlags: f}).Run(a); err != nil {
		t.Fatal(err)
	}
	here := thisMachine()
	r, err := (&clientCommand{Data: f.Data, Allow: []string{"a"}}).ownRules(&here)
	if err != nil || r.Region != "DE" || r.When.Battery != plan.Usual(&here).When.Battery || !r.Allows("a") {
		t.Errorf("the first start has %+v, %v", r, err)
	}
}

func TestDoubts(t *testing.T) {
	for _, c := range []struct {
		rules plan.Rules
		want  string // in the only doubt; "": there is none
	}{
		{plan.Rules{Cores: 2, Memory: 1 << 30}, ""},
		{plan.Rules{Cores: 99, Memory: 1 << 30}, "This machine has 2 processors, so it runs no more tasks than that at once."},
		{plan.Rules{Cores: 1, Memory: 9 << 30}, "This machine has 8.0 GiB for tasks, so no task gets more."},
		{plan.Rules{Cores: 1, Memory: 1 << 20}, "Most jobs ask for 256.0 MiB"},
	} {
		got := doubts(c.rules, &plan.Machine{Cores: 2, Memory: 8 << 30})
		if c.want == "" && len(got) != 0 || c.want != "" && (len(got) != 1 || !strings.Contains(got[0], c.want)) {
			t.Errorf("%+v: got %q, want %q", c.rules, got, c.want)
		}
	}
}

// An event for programs has no fields of a task where it is about none.
func TestEventView(t *testing.T) {
	for want, e := range map[string]client.Event{
		`{"event":"enrolled","text":""}`: {Kind: client.EventEnrolled},
		`{"app":"count","event":"computed","index":0,"job":"aeaaaaaaaaaaaaaa","level":0,"project":"p","text":""}`: {
			Kind: client.EventComputed, Attempt: 1, Job: [10]byte{1}, Project: "p", App: "count",
		},
	} {
		if got, err := json.Marshal(eventView(e)); err != nil || string(got) != want {
			t.Errorf("got %s, %v; want %s", got, err, want)
		}
	}
}
