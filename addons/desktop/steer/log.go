package steer

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/diary"
	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/protocol"
)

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
