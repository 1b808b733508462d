package desktop

import (
	"bytes"
	"encoding/json"
	"errors"
	"regexp"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/task"
)

// The volunteer is told about work that this machine skips, and how to allow it if that would help.
func TestScreenTellsOfWorkThatPassesBy(t *testing.T) {
	for _, c := range []struct {
		why      task.Reason
		noNative bool
		allow    bool
	}{{task.ReasonNative, false, true}, {task.ReasonNative, true, false}, {task.ReasonPlatform, false, false}} {
		var out bytes.Buffer
		s := newScreen(&app{Stdout: &out})
		s.noNative = c.noNative
		s.show(client.Event{Kind: client.EventPassedBy, Text: c.why.Sentence(), Reason: c.why})
		if got := out.String(); !strings.Contains(got, c.why.Sentence()) || strings.Contains(got, "allow PROJECT --native") != c.allow {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

// In a file or the system journal, the log consists of sentences too, and each problem appears only once.
func TestLogWithoutATerminal(t *testing.T) {
	var both bytes.Buffer
	s := newScreen(&app{Stdout: &both, Stderr: &both})
	log := s.logger(false)
	log.Warn("client", "event", "trouble", "text", "The disk is full.")
	s.show(client.Event{Kind: client.EventTrouble, Text: "The disk is full."})
	log.Warn("a mirror is not used", "error", errors.New("it lies"))
	want := regexp.MustCompile(`^[0-9:]{8}  The disk is full\.\n[0-9:]{8}  A mirror is not used: it lies\.\n$`)
	if !want.Match(both.Bytes()) {
		t.Errorf("the log is:\n%s", &both)
	}
}

// A long status is shown in full, and events are printed above it.
func TestScreenShowsAllOfAReason(t *testing.T) {
	var out bytes.Buffer
	s := newScreen(&app{Stdout: &out})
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

// A JSON event has task fields only if it is about a task.
func TestEventView(t *testing.T) {
	for want, e := range map[string]client.Event{
		`{"event":"enrolled","text":""}`: {Kind: client.EventEnrolled},
		`{"app":"count","event":"computed","index":0,"job":"aeaaaaaaaaaaaaaa","level":0,"project":"p","text":""}`: {
			Kind: client.EventComputed, Subject: client.Subject{Attempt: 1, Job: [10]byte{1}, Project: "p", App: "count"},
		},
	} {
		if got, err := json.Marshal(eventView(e)); err != nil || string(got) != want {
			t.Errorf("got %s, %v; want %s", got, err, want)
		}
	}
}
