package steer

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/diary"
	"github.com/sheafgrid/sheaf/addons/desktop/machine"
	"github.com/sheafgrid/sheaf/addons/desktop/rules"
	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/protocol"
)

const rereadEvery = 5 * time.Second // how often a running client looks whether its rules' file was changed

// watchRules applies edits of the rules file until ctx is done. If the file has a mistake, the old rules stay in force.
func (c *Client) watchRules(ctx context.Context) {
	_ = pace.Every(ctx, rereadEvery, func() error {
		c.mu.Lock()
		defer c.mu.Unlock()
		if err := c.reread(); err != nil {
			c.Config.Logger.Warn("cannot reload the rules; keeping the previous ones", "error", err)
		}
		return nil
	})
}

// reread applies the rules in the file, if it was changed. It returns a mistake once. The caller holds mu.
func (c *Client) reread() (err error) {
	before := c.read
	defer func() {
		if err != nil {
			c.mistake = err.Error()
		} else if c.read != before {
			c.mistake = ""
		}
	}()
	info, err := os.Stat(c.Rules)
	if err != nil && c.read == nil {
		return nil // it was told
	}
	if err != nil {
		c.read = nil
		return err
	}
	if c.read != nil && info.Size() == c.read.Size() && info.ModTime().Equal(c.read.ModTime()) && os.SameFile(info, c.read) {
		return nil
	}
	r, err := rules.Load(c.Rules, &c.Here)
	if fsutil.IsBusy(err) {
		return nil // the next call tries again
	}
	c.read = info
	if err != nil || string(rules.Encode(r)) == string(rules.Encode(c.Current())) {
		return err
	}
	_, err = c.apply(r)
	return err
}

// How often tasks are measured for the diary, and how often that is saved.
const (
	meterEvery = 10 * time.Second
	saveEvery  = time.Minute
)

// keepDiary records the CPU time and electricity that tasks use, until ctx is done. Event records everything else.
func (c *Client) keepDiary(ctx context.Context) {
	power := machine.OpenEnergy()
	last, saved := map[*client.Agent]time.Duration{}, time.Now()
	meter := func(now time.Time) {
		took, others := time.Duration(0), map[string]time.Duration{}
		maps.DeleteFunc(last, func(a *client.Agent, _ time.Duration) bool { return !c.holds(a) })
		for _, m := range c.everyone() {
			if m.agent == nil {
				continue
			}
			s := m.agent.Status()
			total := s.Counts.CPU
			for _, t := range s.Tasks {
				total += t.CPU
			}
			if more := total - last[m.agent]; more > 0 {
				took += more
				if !m.id.IsZero() {
					others[m.id.String()] = more
				}
			}
			last[m.agent] = total
		}
		if took > 0 {
			joules, measured := power.Of(took)
			day := diary.Day{CPU: took, Joules: joules, Others: others}
			if !measured {
				day.Guessed = joules
			}
			if c.Intensity != nil {
				if grams, from := c.Intensity(now); from != "" {
					day.CO2e, day.Priced, day.Said = joules/3.6e6*float64(grams), joules, []string{from}
				}
			}
			c.Diary.Spent(now, day)
		}
	}
	save := func() {
		c.keepOwed()
		if err := c.Diary.Save(); err != nil {
			c.Config.Logger.Warn("cannot save the history file", "error", err)
		}
	}
	_ = pace.Every(ctx, meterEvery, func() error {
		now := time.Now()
		meter(now)
		if now.Sub(saved) >= saveEvery {
			save()
			saved = now
		}
		return nil
	})
	meter(time.Now())
	save()
}

// holds reports whether an agent is still the latest of some cluster or partner.
func (c *Client) holds(a *client.Agent) bool {
	c.at.Lock()
	defer c.at.Unlock()
	return slices.ContainsFunc(c.all, func(k *cluster) bool { return k.agent == a }) ||
		slices.ContainsFunc(c.lending.all, func(p *partner) bool { return p.agent == a })
}

type recent struct {
	mu    sync.Mutex
	lines []control.Line
}

const maxLines = 500 // how many are kept

// Log is what happened lately, the newest first.
func (c *Client) Log() []control.Line {
	c.log.mu.Lock()
	defer c.log.mu.Unlock()
	lines := slices.Clone(c.log.lines)
	slices.Reverse(lines)
	return lines
}

// Event writes down what happened. It does not wait.
func (c *Client) Event(e client.Event) {
	now := time.Now().Round(time.Millisecond)
	if text := Words(e); text != "" {
		c.log.mu.Lock()
		c.log.lines = append(c.log.lines[max(0, len(c.log.lines)-maxLines+1):], control.Line{At: now, Text: text})
		c.log.mu.Unlock()
	}
	change := func(fn func(r *diary.Result)) {
		c.Diary.Note(diary.Result{Attempt: e.Attempt, Project: e.Project, App: e.App, Job: e.Job, Level: e.Level, Index: e.Index}, fn)
	}
	switch e.Kind {
	case client.EventStarted:
		change(func(r *diary.Result) { r.Began = cmp.Or(r.Began, now) })
	case client.EventComputed:
		change(func(r *diary.Result) { r.Ended = now })
		c.Diary.Spent(now, diary.Day{Results: 1})
		c.worked.Store(now.UnixMilli())
		c.latest.Store(&e.Subject)
	case client.EventFailed, client.EventForgotten:
		change(func(r *diary.Result) { r.Ended, r.Failed = now, e.Text })
	case client.EventAcknowledged:
		change(func(r *diary.Result) { r.Returned, r.Ack = now, e.Ack })
	default:
	}
}

// Words tells an event to the machine's owner; "": it is of no interest.
func Words(e client.Event) string {
	text := words(e)
	if text != "" && e.Cluster != "" && e.Attempt == 0 {
		text = e.Cluster + ": " + text
	}
	return text
}

func words(e client.Event) string {
	what := fmt.Sprintf("task %d of %s/%s", e.Index, e.Project, e.App)
	switch e.Kind {
	case client.EventEnrolled:
		return "Enrolled: this machine is registered with the cluster."
	case client.EventComputed:
		return "Computed " + what + "."
	case client.EventFailed:
		return "No result for " + what + ": " + e.Text
	case client.EventAcknowledged:
		if e.Ack != protocol.AckAccepted {
			return fmt.Sprintf("The result of %s does not count: %s.", what, ackText(e.Ack))
		}
	case client.EventTrouble, client.EventRefused, client.EventSession, client.EventFound, client.EventPassedBy, client.EventMachine, client.EventCard, client.EventClosing:
		return e.Text
	default:
	}
	return ""
}

func ackText(ack protocol.Ack) string {
	switch ack {
	case protocol.AckUnneeded:
		return "the task was decided without it, or reassigned to another machine"
	case protocol.AckGone:
		return "it arrived too late: its job had ended or been cancelled, or another machine had taken over"
	case protocol.AckCancelled:
		return "its job was cancelled"
	case protocol.AckDuplicate:
		return "it had already been reported"
	case protocol.AckRefused:
		return "it is not a valid result for that task"
	case protocol.AckAccepted:
	}
	return ack.String()
}
