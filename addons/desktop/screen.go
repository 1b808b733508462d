package desktop

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/steer"
	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/task"
)

// screen prints what a running client does. On a terminal, it keeps a status line below the events. Otherwise it prints
// a line for each event, which is an object with --json.
type screen struct {
	app    *app
	width  int // zero unless the output is a terminal
	events chan client.Event
	last   string // the previous status text

	mu    sync.Mutex
	drawn int // how many lines the status occupies

	noNative bool // this machine cannot run native programs, even if the owner allows them
}

func newScreen(a *app) *screen {
	s := &screen{app: a, events: make(chan client.Event, 256)}
	s.width, _ = a.Width()
	return s
}

// LogEvents calls run, and prints a plain line for each event that it observes, even on a terminal. It is meant for
// unattended clients. observe must not be called after run has returned.
func LogEvents(a *app, verbose bool, run func(log *slog.Logger, observe func(client.Event))) {
	s := newScreen(a)
	s.width, s.noNative = 0, true // the advice on native programs names commands that need a control socket
	go func() {
		defer close(s.events)
		run(s.logger(verbose), s.event)
	}()
	for e := range s.events {
		s.show(e)
	}
}

// event queues an event for printing. It never blocks: if the queue is full, the event is dropped.
func (s *screen) event(e client.Event) {
	select {
	case s.events <- e:
	default:
	}
}

// follow prints events as they arrive, and refreshes the status periodically, until ctx is done.
func (s *screen) follow(ctx context.Context, owner *steer.Client) {
	every := time.Second
	if s.width == 0 {
		every = 5 * time.Second // without a terminal, only loss of contact is reported
	}
	tick := time.Tick(every)
	for {
		select {
		case <-ctx.Done():
			return
		case e := <-s.events:
			s.show(e)
		case <-tick:
			s.state(owner.Status())
		}
	}
}

// eventJSON is an event as --json prints it. The pointers are set only in events about a task.
type eventJSON struct {
	Ack     string           `json:"ack,omitempty"`
	App     *string          `json:"app,omitempty"`
	Event   client.EventKind `json:"event"`
	Index   *uint64          `json:"index,omitempty"`
	Job     *task.JobID      `json:"job,omitempty"`
	Level   *uint8           `json:"level,omitempty"`
	Project *string          `json:"project,omitempty"`
	Reason  task.Reason      `json:"reason,omitempty"`
	Text    string           `json:"text"`
}

func eventView(e client.Event) eventJSON {
	v := eventJSON{Event: e.Kind, Text: e.Text, Reason: e.Reason}
	if e.Attempt != 0 {
		v.Project, v.App, v.Job, v.Level, v.Index = &e.Project, &e.App, &e.Job, &e.Level, &e.Index
	}
	if e.Kind == client.EventAcknowledged {
		v.Ack = e.Ack.String()
	}
	return v
}

func (s *screen) show(e client.Event) {
	if s.app.JSON {
		s.app.Print(eventView(e))
		return
	}
	text := steer.Words(e)
	if e.Reason == task.ReasonNative && !s.noNative {
		text += s.app.Rewritten(" To see which projects ask, run: sheaf client status. If you trust one, run: sheaf client allow PROJECT --native")
	}
	if text != "" {
		s.say(text)
	}
}

// say prints a message with a timestamp, above the status.
func (s *screen) say(text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.clear()
	stamp := time.Now().Format(time.TimeOnly)
	for _, line := range terminal.Wrapped(text, s.width-len("15:04:05  ")-1) {
		s.app.Say("%8s  %s", stamp, line)
		stamp = ""
	}
}

// state redraws the status. The text is wrapped rather than cut, because it often ends with advice. Without a terminal,
// state prints only why no coordinator can be reached, whenever that reason changes.
func (s *screen) state(st control.Status) {
	if s.app.JSON {
		return
	}
	if s.width == 0 {
		if text := st.Text; text != s.last && st.Code == plan.CodeNoContact {
			s.say(text)
		}
		s.last = st.Text
		return
	}
	line := fmt.Sprintf("%s: %s. %s", st.Host, st.ResultsText(), st.Text)
	lines := terminal.Wrapped(s.app.Rewritten(line), s.width-1)
	for i, l := range lines {
		lines[i] = terminal.ClipLine(l, s.width) // a word may be longer than a line
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.clear()
	fmt.Fprint(s.app.Stdout, strings.Join(lines, "\n"))
	s.drawn = len(lines)
}

// clear erases the status. The caller must hold s.mu.
func (s *screen) clear() {
	if s.width > 0 {
		fmt.Fprint(s.app.Stdout, "\r"+strings.Repeat("\x1b[A", max(0, s.drawn-1))+"\x1b[J")
		s.drawn = 0
	}
}

// end erases the status before the command prints its last lines.
func (s *screen) end() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.clear()
}

// logger returns the client's logger. By default it prints warnings as sentences, like events. With --verbose or --json
// it prints structured records.
func (s *screen) logger(verbose bool) *slog.Logger {
	switch {
	case verbose:
		return slog.New(slog.NewTextHandler(s.app.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug}))
	case s.app.JSON:
		return slog.New(slog.NewTextHandler(s.app.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
	}
	return terminal.LogTo(slog.LevelWarn, func(r slog.Record, text string) {
		event := false
		r.Attrs(func(at slog.Attr) bool { event = at.Key == "event"; return !event })
		switch sentence := strings.ToUpper(text[:1]) + text[1:] + "."; {
		case event: // show prints events
		case s.width > 0:
			s.say(sentence)
		default:
			fmt.Fprintf(s.app.Stderr, "%s  %s\n", time.Now().Format(time.TimeOnly), sentence)
		}
	})
}
