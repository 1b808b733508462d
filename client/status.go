package client

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Status is what the agent does now, and why.
type Status struct {
	Account    string // public names
	Host       string
	HostKey    task.Key
	AccountKey task.Key
	Cluster    task.ClusterID // zero: none has answered yet
	Enrolled   bool
	Rules      plan.Rules
	Revision   uint64      // of the rules, as SetRules told it
	Reason     plan.Reason // why it computes, or why not
	Barred     bool        // only urgent transfers may use the network now
	Tasks      []TaskStatus
	Card       CardStatus
	Counts     Counts // since the agent was opened
	Members    []protocol.Member

	// Totals come from the latest reply, and must not be modified. They are nil before the first reply.
	Totals    *protocol.Totals
	CanAppear bool // the agent has the account's key, which Appear needs

	Profile protocol.Profile // the cluster's, with its latest news item, which must not be modified

	Failure      error       // why nobody answers, or why the last request was refused; nil: neither
	CacheFailure error       // why downloads last avoided the owner's cache; nil: it works, or there is none
	PassedBy     task.Reason // why the last answer brought less work than was asked for
	Trouble      string      // why tasks would fail on this machine now, in a sentence
	Doubted      bool        // others did not confirm one of its results, and the cluster holds that against it
}

// Subject identifies the attempt that a status or an event is about.
type Subject struct {
	Attempt task.AttemptID
	Job     task.JobID
	Level   uint8
	Index   uint64
	Project string
	App     string
	JobName string // "" if the job has no name, or the coordinator has not sent it
}

// Title returns what to call the work: the name of its job, or else that of its program.
func (s Subject) Title() string { return cmp.Or(s.JobName, s.App) }

func (h *held) subject() Subject {
	a := &h.attempt
	return Subject{a.ID, a.Task.Job, a.Task.Level, a.Task.Index, a.Version.Project, a.Version.App, h.brief.Name}
}

// TaskStatus is one task that is held.
type TaskStatus struct {
	Subject
	Stage    plan.Stage
	Reason   plan.Reason
	Deadline time.Time
	Running  time.Duration // since it began to run, where it does
	CPU      time.Duration // processor time that it has used, where it runs
	Work     uint64        // instructions counted when it last called the system
	Crowded  bool          // it is at StageRunning, but has made way for other programs for a while
	Done     float64       // how much of its work is done, as it says, from 0 to 1; 0: it says nothing

	Resumable bool // it would continue from a recent checkpoint if the agent stopped now
	Compiling bool // its program is being compiled for this machine, by this task or by one that it waits for

	ProjectTitle string
	People       string      // behind its project
	Description  string      // of its project
	Picture      task.Digest // of its project (see Agent.Picture); zero for the default picture

	program      task.Digest
	began, still time.Time // still: it is held since then
	limits       task.Limits
	gauge        *gauge
	hold         *sandbox.Hold
	pace         plan.Pace // of its program
	reached      plan.Mark // in an earlier run
	progress     plan.Progress
}

// Left is how much longer the task must compute, as of Status. known is false where nobody can say.
func (t *TaskStatus) Left() (left time.Duration, known bool) {
	return t.pace.Tells(&t.progress, t.Job, t.gauge != nil && t.gauge.saved)
}

// Counts is what became of tasks.
type Counts struct {
	Computed     uint64 // brought a result
	Failed       uint64 // brought none
	Acknowledged uint64 // results that the cluster took
	Unneeded     uint64 // reports that came too late, twice, or for a cancelled job
	Refused      uint64 // reports that did not fit their tasks

	CPU time.Duration // processor time of tasks that have ended, whatever they brought
}

func (c *Counts) count(a protocol.Ack, r *protocol.Report) {
	switch {
	case a == protocol.AckRefused:
		c.Refused++
	case r.Failure != protocol.FailureNone:
	case a == protocol.AckAccepted:
		c.Acknowledged++
	default:
		c.Unneeded++
	}
}

func (r *run) publish(rules plan.Rules, revision uint64, d *plan.Decision) {
	var tasks []TaskStatus
	for _, h := range r.queue {
		t := &h.attempt.Task
		s := TaskStatus{
			Subject: h.subject(), Stage: h.stage, Reason: h.reason, Deadline: h.deadline,
			ProjectTitle: h.brief.Title, People: h.brief.People, Description: h.brief.Description, Picture: h.brief.Picture,
			program: t.Program, began: h.began, limits: t.Limits, gauge: h.gauge, hold: h.hold, pace: r.learned.paces.Of(h.paceKey()), reached: h.reached,
		}
		s.Resumable = t.Setup.Space().Checkpoint || r.saved.has(h.attempt.ID)
		if h.stage == plan.StageHeld {
			s.still = h.since
		}
		tasks = append(tasks, s)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	s := &r.status
	s.Enrolled, s.Rules, s.Revision, s.Reason, s.Barred = r.link.Enrolled, rules, revision, d.Reason, d.Barred
	if d.Reason.Text == task.ReasonImage.Sentence() {
		s.Reason.Text += " " + RoomText(&rules)
	}
	s.Tasks = tasks
	s.Counts = r.counts
	s.Members = r.link.Members
	s.Failure, s.PassedBy, s.Doubted, s.Trouble = cmp.Or(r.remote.Failure(), r.link.failure), r.contact.Reason, r.lastFound != protocol.Found{}, ""
	s.Totals, s.Profile = r.totals, r.profile
	if time.Now().Before(r.trouble.until) {
		s.Trouble = r.trouble.text
	}
	if r.link.Owner != nil {
		s.Cluster = r.link.Owner.Cluster
	}
}

// Status is what the agent did at its last decision, and how far its tasks are now. The caller owns it.
func (a *Agent) Status() Status {
	a.mu.Lock()
	s := a.status
	a.mu.Unlock()
	if a.cfg.Card != nil {
		s.Card.Status = a.cfg.Card.Status()
	}
	if s.Rules.Cache != "" {
		s.CacheFailure = a.downloader.CacheFailure(s.Rules.Cache)
	}
	tasks := s.Tasks
	s.Tasks, s.Members = nil, slices.Clone(s.Members)
	compiling := map[task.Digest]bool{}
	for _, t := range tasks {
		if t.Stage == plan.StageRunning && t.gauge.compiling() {
			compiling[t.program] = true
		}
	}
	for _, t := range tasks {
		if t.gauge != nil {
			t.Running = cmp.Or(t.still, time.Now()).Sub(t.began)
			p := t.gauge.read()
			t.CPU, t.Work, t.Done = p.CPU, p.Work, p.Done
			t.Resumable = t.Resumable && !t.gauge.unsaved.Load() // an older checkpoint may be far behind
			t.Compiling = t.Stage == plan.StageRunning && compiling[t.program] && p.Work == 0
			t.Crowded = t.Stage == plan.StageRunning && a.room.crowded(t.hold, time.Now())
		}
		t.progress = t.gauge.progress(t.limits, t.Running, t.reached)
		s.Tasks = append(s.Tasks, t)
	}
	return s
}

// EventKind says what happened.
type EventKind string

// The events, in about the order in which a task meets them.
const (
	EventEnrolled     EventKind = "enrolled"     // the cluster knows this machine
	EventAccepted     EventKind = "accepted"     // an attempt is in the journal
	EventStarted      EventKind = "started"      // it runs
	EventHeld         EventKind = "held"         // it is paused, in memory
	EventResumed      EventKind = "resumed"      // it goes on from there
	EventStopped      EventKind = "stopped"      // its process was ended, and it goes on or starts over later
	EventComputed     EventKind = "computed"     // it has a result
	EventFailed       EventKind = "failed"       // it brought no result, or was given back
	EventForgotten    EventKind = "forgotten"    // its result is not needed
	EventAcknowledged EventKind = "acknowledged" // its report is durable
	EventTrouble      EventKind = "trouble"      // something on this machine makes tasks fail
	EventRefused      EventKind = "refused"      // a coordinator refused a request
	EventSession      EventKind = "session"      // a new run of numbered requests began
	EventFound        EventKind = "found"        // others got another result than this machine; once for each
	EventMachine      EventKind = "machine"      // news about a simulated machine or a batch allocation; the agent itself never says so
	EventCard         EventKind = "card"         // there is no graphics card to use, or it was dropped; once
	EventClosing      EventKind = "closing"      // a cluster has named a successor, or the owner has followed it
	EventPassedBy     EventKind = "passed_by"    // there is work that this machine may not or cannot do; once for each reason
)

// Event is something that happened, for people and programs that watch.
type Event struct {
	Kind    EventKind
	Text    string       // a sentence, where there is more to say
	Subject              // its Attempt is 0 unless the event is about one attempt
	Ack     protocol.Ack // of EventAcknowledged
	Reason  task.Reason  // of EventPassedBy
	Cluster string       // where the machine computes for several: which one, as its owner names it; "": the first
}

func (r *run) tell(kind EventKind, h *held, text string) {
	r.send(Event{Kind: kind, Text: text}, h)
}

func (r *run) send(e Event, h *held) {
	attrs := []any{"event", string(e.Kind)}
	if h != nil {
		e.Subject = h.subject()
		attrs = append(attrs, "attempt", e.Attempt, "job", e.Job.String(), "level", e.Level, "index", e.Index, "project", e.Project, "app", e.App)
	}
	if e.Ack != 0 {
		attrs = append(attrs, "ack", e.Ack.String())
	}
	if e.Reason != "" {
		attrs = append(attrs, "reason", string(e.Reason))
	}
	if e.Text != "" {
		attrs = append(attrs, "text", e.Text)
	}
	if e.Kind == EventTrouble || e.Kind == EventRefused {
		r.cfg.Logger.Warn("client", attrs...)
	} else {
		r.cfg.Logger.Debug("client", attrs...)
	}
	r.cfg.Observe(e)
}

// found tells, once for each, that others did not confirm a result. The usual cause is a machine that miscounts. A leader of
// version 4 also reports hosts that are only on trial, which still get tasks.
func (r *run) found(f *protocol.Found) {
	if f == nil || !f.Barred || r.lastFound == *f || task.CheckHandle(f.Project) != nil || task.CheckHandle(f.App) != nil {
		return
	}
	r.lastFound = *f
	text := fmt.Sprintf("Another machine got a different result for task %d of %s/%s (job %s). This machine's results that are not final will be checked again. ", f.Index, f.Project, f.App, f.Job) +
		"For now, it will receive no more tasks of that kind. The usual causes are bad memory and overclocking."
	r.send(Event{Kind: EventFound, Text: text, Subject: Subject{Job: f.Job, Level: f.Level, Index: f.Index, Project: f.Project, App: f.App}}, nil)
}

// passedBy tells, once for each reason, why this machine gets no work, if its owner could change that.
func (r *run) passedBy(why task.Reason) {
	switch why {
	case task.ReasonNative, task.ReasonPlatform, task.ReasonClass, task.ReasonImage, task.ReasonMemory, task.ReasonTime, task.ReasonNotAllowed:
	default:
		return // that changes by itself
	}
	if !slices.Contains(r.missed, why) {
		r.missed = append(r.missed, why)
		r.send(Event{Kind: EventPassedBy, Text: why.Sentence(), Reason: why}, nil)
	}
}

// trail is a file of JSON lines, one for each confirmed report, to compare with what the cluster says in the end.
type trail struct {
	f       *os.File
	written map[task.AttemptID]bool // by an earlier run, of the request that was on its way
	passes  bool                    // it is a pipe or a device: nothing is read back
}

type trailLine struct {
	Job     task.JobID     `json:"job"`
	Level   uint8          `json:"level"`
	Index   uint64         `json:"index"`
	Attempt task.AttemptID `json:"attempt"`
	Output  task.Digest    `json:"output,omitzero"`
	Exit    task.Exit      `json:"exit"`
	Work    uint64         `json:"work"`
	Failure string         `json:"failure,omitempty"`
	Ack     string         `json:"ack"`
}

const maxTrailLine = 4 << 10 // bounds a line that is read back, in bytes

// openTrail opens the file, or makes it, and removes a last line that a crash cut short. pending are reports on their
// way: those that are in the file are not written again.
func openTrail(path string, pending []task.AttemptID) (*trail, error) {
	if path == "" {
		return nil, nil
	}
	t, flags := &trail{written: map[task.AttemptID]bool{}}, os.O_RDWR|os.O_CREATE
	info, err := os.Stat(path)
	if err == nil && !info.IsDir() && !info.Mode().IsRegular() {
		t.passes, flags = true, os.O_WRONLY
	}
	if t.f, err = os.OpenFile(path, flags, 0o600); err != nil {
		return nil, fmt.Errorf("trail: %w", err)
	}
	if t.passes {
		return t, nil
	}
	if err := t.readBack(pending); err != nil {
		return nil, errors.Join(fmt.Errorf("trail %s: %w", path, err), t.f.Close())
	}
	return t, nil
}

func (t *trail) readBack(pending []task.AttemptID) error {
	whole := int64(0)
	r := bufio.NewReaderSize(t.f, maxTrailLine)
	for {
		line, err := r.ReadSlice('\n')
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}
		whole += int64(len(line))
		var l trailLine
		if err := json.Unmarshal(line, &l); err != nil {
			return fmt.Errorf("the line that ends at byte %d: %w", whole, err)
		}
		if slices.Contains(pending, l.Attempt) {
			t.written[l.Attempt] = true
		}
	}
	if err := t.f.Truncate(whole); err != nil {
		return err
	}
	_, err := t.f.Seek(whole, io.SeekStart)
	return err
}

func (t *trail) add(held []*held, acks []protocol.Ack) error {
	if t == nil || len(held) == 0 {
		return nil
	}
	var b bytes.Buffer
	lines := json.NewEncoder(&b)
	for i, h := range held {
		if t.written[h.attempt.ID] {
			continue
		}
		r := &h.result.Report
		l := trailLine{
			Job: h.attempt.Task.Job, Level: h.attempt.Task.Level, Index: h.attempt.Task.Index,
			Attempt: h.attempt.ID, Exit: r.Exit, Work: r.Work, Ack: acks[i].String(),
		}
		if r.Failure == protocol.FailureNone {
			l.Output = task.Sum(r.Outputs)
		} else {
			l.Failure = r.Failure.String()
		}
		if err := lines.Encode(l); err != nil {
			return err
		}
	}
	if _, err := t.f.Write(b.Bytes()); err != nil || t.passes {
		return err
	}
	return t.f.Sync()
}

func (t *trail) Close() error {
	if t == nil {
		return nil
	}
	return t.f.Close()
}
