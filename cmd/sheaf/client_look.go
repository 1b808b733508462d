package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/client/control"
	"github.com/sheafgrid/sheaf/client/diary"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/client/steer"
	"github.com/sheafgrid/sheaf/internal/quantity"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/task"
)

// notRunning says how to start a client that is asked for what only a running one knows.
func notRunning(err error) error {
	if errors.Is(err, control.ErrNotRunning) {
		return fmt.Errorf("%w. Start it with: sheaf client", err)
	}
	return err
}

// read asks the client that is meant, which may ask its cluster.
func read[T any](a *app, f *steerFlags, ask func(context.Context, string) (T, error)) (T, error) {
	ctx, cancel := context.WithTimeout(a.Context, 20*time.Second)
	defer cancel()
	v, err := ask(ctx, f.Data)
	return v, notRunning(err)
}

// diary is that of a client which does not run, where there is one.
func (f *steerFlags) diary(err error) *diary.Diary {
	path := filepath.Join(f.Data, diary.FileName)
	if _, missing := os.Stat(path); missing != nil || !errors.Is(err, control.ErrNotRunning) {
		return nil
	}
	d, _ := diary.Open(path) // one that cannot be read is empty
	return d
}

type clientTasksCommand struct{ steerFlags }

func (c *clientTasksCommand) Run(a *app) error {
	s, running, err := c.ask(a, nil)
	if err != nil {
		return err
	}
	a.Print(s.Tasks)
	switch {
	case !running:
		a.Say("%s", s.Text)
	case len(s.Tasks) == 0:
		a.Say("It has no tasks now. %s", s.Text)
	}
	if len(s.Tasks) > 0 {
		sayTasks(a, s.Tasks)
	}
	return nil
}

// sayTasks shows tasks that a client has.
func sayTasks(a *app, tasks []control.Task) {
	var rows [][]string
	for _, t := range tasks {
		done, ran, left := "-", "-", "-"
		if t.Percent() > 0 {
			done = fmt.Sprintf("%d %%", t.Percent())
		}
		if t.Runs {
			ran = secondsText(t.Seconds)
		}
		switch {
		case t.Left != nil:
			left = secondsText(*t.Left)
		case t.Runs:
			left = "not known yet"
		}
		rows = append(rows, []string{t.Project + "/" + t.App, fmt.Sprint(t.Index), ran, done, left, t.Text})
	}
	a.Table([]string{"FOR", "TASK", "RUNS FOR", "DONE", "LEFT", ""}, rows)
}

// secondsText is a time given in seconds, to the second.
func secondsText(seconds float64) string {
	return quantity.DurationText(time.Duration(seconds+0.5) * time.Second)
}

type clientProjectsCommand struct{ steerFlags }

func (c *clientProjectsCommand) Run(a *app) error {
	projects, err := read(a, &c.steerFlags, control.AskProjects)
	if err != nil {
		return err
	}
	a.Print(projects)
	if len(projects) == 0 {
		a.Say("The cluster has no project yet.")
		return nil
	}
	var rows [][]string
	for _, p := range projects {
		state := "no"
		switch {
		case p.Native:
			state = "yes, native programs, too"
		case p.Allowed:
			state = "yes"
		}
		part := "-"
		if p.Part > 0 {
			part = fmt.Sprintf("%d %%", p.Part)
		}
		rows = append(rows, []string{p.Name, state, part, cmp.Or(p.Class, "-"), quantity.Grouped(uint64(max(0, p.Credit))), p.About})
	}
	a.Table([]string{"PROJECT", "ALLOWED", "PART", "CLASS", "EARNED BY ALL", "WHAT FOR"}, rows)
	return nil
}

type clientCreditCommand struct{ steerFlags }

func (c *clientCreditCommand) Run(a *app) error {
	credit, err := read(a, &c.steerFlags, control.AskCredit)
	if d := c.diary(err); d != nil {
		credit, err = steer.History(d), nil
		credit.Trouble = "no client runs"
	}
	if err != nil {
		return err
	}
	a.Print(credit)
	if credit.Trouble != "" {
		a.Say("The cluster cannot tell now what became of the latest results: %s.", credit.Trouble)
	}
	if credit.Total > 0 || credit.Trouble == "" {
		a.Say("%s credit, for %s that count.", quantity.Grouped(uint64(max(0, credit.Total))), terminal.Plural(credit.Valid, "result"))
	}
	for _, k := range credit.Clusters {
		a.Say("  %s: %s credit, for %s.", k.Name, quantity.Grouped(uint64(max(0, k.Total))), terminal.Plural(k.Valid, "result"))
	}
	if credit.Wrong > 0 {
		a.Say("%s different from what others found. Usual causes are bad memory and overclocking.", terminal.Count(credit.Wrong, "result was", "results were"))
	}
	sayJobs(a, credit.Jobs)
	sayDays(a, credit.Days)
	sayResults(a, credit.Results)
	return nil
}

// How many of the latest are shown; --json has all.
const (
	shownJobs    = 5
	shownDays    = 7
	shownResults = 10
)

func sayJobs(a *app, jobs []control.Job) {
	if len(jobs) > 0 {
		a.Say("")
	}
	for _, j := range jobs[:min(len(jobs), shownJobs)] {
		a.Say("%s", strings.TrimSpace(j.Text+" "+j.Page))
	}
}

func sayDays(a *app, days []control.DayCredit) {
	var rows [][]string
	for _, d := range days[:min(len(days), shownDays)] {
		rows = append(rows, []string{d.Day, quantity.Grouped(uint64(max(0, d.Results))), quantity.Grouped(uint64(max(0, d.Credit)))})
	}
	if len(rows) > 0 {
		a.Say("")
		a.Table([]string{"DAY", "RESULTS", "CREDIT"}, rows)
	}
}

func sayResults(a *app, results []control.Result) {
	var rows [][]string
	for _, r := range results[:min(len(results), shownResults)] {
		earned := "-"
		if r.Credit != 0 {
			earned = fmt.Sprint(r.Credit)
		}
		rows = append(rows, []string{r.When().Local().Format("2 Jan 15:04"), r.Project + "/" + r.App, fmt.Sprint(r.Index), earned, r.Text})
	}
	if len(rows) > 0 {
		a.Say("")
		a.Table([]string{"WHEN", "FOR", "TASK", "CREDIT", ""}, rows)
	}
}

type clientEnergyCommand struct{ steerFlags }

func (c *clientEnergyCommand) Run(a *app) error {
	days, err := read(a, &c.steerFlags, control.AskEnergy)
	if d := c.diary(err); d != nil {
		days, err = d.Days(), nil
	}
	if err != nil {
		return err
	}
	a.Print(days)
	if len(days) == 0 {
		a.Say("Nothing was computed yet.")
		return nil
	}
	var rows [][]string
	total := diary.Day{}
	for _, d := range days {
		total.Add(d)
		if len(rows) < 31 {
			rows = append(rows, []string{d.Day, fmt.Sprint(d.Results), quantity.DurationText(d.CPU), d.Energy(), cmp.Or(d.Carbon(), "-"), d.How()})
		}
	}
	a.Say("%s in %s of one processor, %s.", total.Energy(), quantity.DurationText(total.CPU), strings.TrimSpace(total.How()))
	if total.Priced > 0 {
		a.Say("%s of CO2e%s. How clean the power was: %s.", total.Carbon(), total.Unpriced(), strings.Join(total.Said, "; "))
	} else {
		a.Say("To see what it costs in CO2e, name your country: sheaf client set power_region=DE")
	}
	a.Say("")
	a.Table([]string{"DAY", "RESULTS", "PROCESSOR TIME", "ENERGY", "CO2E", ""}, rows)
	return nil
}

// clientScreen shows what the client does: what happened, and how things stand below that, on a terminal; lines
// elsewhere, objects with --json.
type clientScreen struct {
	app    *app
	width  int
	events chan client.Event
	last   string

	mu    sync.Mutex
	drawn int // lines that say how things stand

	noNative bool // this machine cannot run native programs, whoever allows them
}

func newClientScreen(a *app) *clientScreen {
	s := &clientScreen{app: a, events: make(chan client.Event, 256)}
	s.width, _ = a.Width()
	return s
}

// event takes note of an event; one too many is left out rather than waited for.
func (s *clientScreen) event(e client.Event) {
	select {
	case s.events <- e:
	default:
	}
}

// follow shows events as they come, and the state of things every second.
func (s *clientScreen) follow(ctx context.Context, owner *steer.Client) error {
	every := time.Second
	if s.width == 0 {
		every = 5 * time.Second // nobody watches: it only tells when nobody answers any more
	}
	tick := time.NewTicker(every)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case e := <-s.events:
			s.show(e)
		case <-tick.C:
			s.state(owner.Status())
		}
	}
}

// eventView is an event for programs, with what it has.
func eventView(e client.Event) map[string]any {
	v := map[string]any{"event": e.Kind, "text": e.Text}
	if e.Attempt != 0 {
		v["project"], v["app"], v["job"], v["level"], v["index"] = e.Project, e.App, e.Job, e.Level, e.Index
	}
	if e.Kind == client.EventAcknowledged {
		v["ack"] = e.Ack.String()
	}
	if e.Reason != "" {
		v["reason"] = e.Reason
	}
	return v
}

func (s *clientScreen) show(e client.Event) {
	if s.app.JSON {
		s.app.Print(eventView(e))
		return
	}
	text := steer.Words(e)
	if e.Reason == task.ReasonNative && !s.noNative {
		text += " To do so, start it with --allow-native PROJECT, if you trust the publisher; sheaf job list shows whose jobs are waiting."
	}
	if text != "" {
		s.say(text)
	}
}

// say writes what happened, above how things stand.
func (s *clientScreen) say(text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.clear()
	for i, line := range terminal.Wrapped(text, s.width-len("15:04:05  ")-1) {
		if i == 0 {
			s.app.Say("%s  %s", time.Now().Format("15:04:05"), line)
		} else {
			s.app.Say("          %s", line)
		}
	}
}

// state draws how things stand, whole: the end of a reason often says what to do. Where nobody watches, it writes why
// no coordinator takes anything when that changes.
func (s *clientScreen) state(st control.Status) {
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
	running := 0
	for _, t := range st.Tasks {
		if t.Runs {
			running++
		}
	}
	line := fmt.Sprintf("%s: %s running, %d held; %d computed, %d accepted. %s",
		st.Host, terminal.Plural(running, "task"), len(st.Tasks), st.Computed, st.Accepted, st.Text)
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

// clear takes back how things stood. The lock is held.
func (s *clientScreen) clear() {
	if s.width > 0 {
		fmt.Fprint(s.app.Stdout, "\r"+strings.Repeat("\x1b[A", max(0, s.drawn-1))+"\x1b[J")
		s.drawn = 0
	}
}

func (s *clientScreen) end() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.clear()
}

// logger is for what the client's parts warn of. People read sentences, like those of what happened; programs, and
// whoever asks for all of it, get records with every detail.
func (s *clientScreen) logger(verbose bool) *slog.Logger {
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
		case event: // those are there anyway
		case s.width > 0:
			s.say(sentence)
		default:
			fmt.Fprintf(s.app.Stderr, "%s  %s\n", time.Now().Format(time.TimeOnly), sentence)
		}
	})
}
