package steer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/diary"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// How often a cluster is asked about results while somebody waits for a page: some at a time, the newest first.
const (
	askMost  = 20
	askEvery = time.Minute
	askFor   = 3 * time.Second

	totalEvery = 5 * time.Second // what was earned in all

	listEvery = 10 * time.Second // which projects there are
)

type asked struct {
	host    protocol.HostView
	trouble string // why it says nothing
	at      time.Time
	results map[task.AttemptID]time.Time // when each was asked for

	projects []control.Project // without what the rules say of them
	listed   time.Time
	unlisted string // why that failed

	waiting []string  // projects with running jobs
	waited  time.Time // when that was asked
}

// Credit returns what this machine earned, and what became of its latest results. It asks its clusters for some seconds.
func (c *Client) Credit(ctx context.Context) control.Credit {
	ctx, cancel := context.WithTimeout(ctx, askFor)
	defer cancel()
	everyone := c.everyone()
	earned := askAll(everyone, func(m member) control.Earnings { return m.earnings(ctx, c.Diary) })
	out := History(c.Diary)
	for i, m := range everyone {
		if m.agent == nil {
			continue
		}
		s, v := m.agent.Status(), earned[i]
		for i, j := range out.Jobs {
			if m.has(j.Project) && j.State != diary.Unlisted {
				out.Jobs[i].Page = pageOf(s.Members, "/jobs/"+j.Job.Job.String())
			}
		}
		if !m.lent {
			out.Clusters = append(out.Clusters, control.ClusterCredit{Name: m.address, Earnings: v})
		} else if v.Tally != (protocol.Tally{}) {
			out.Partners = append(out.Partners, control.ClusterCredit{Name: m.address, Earnings: v})
		}
	}
	for _, v := range out.Clusters {
		control.AddTally(&out.Tally, v.Tally)
		out.Wrong += v.Wrong
		if v.Trouble != "" && len(out.Clusters) > 1 {
			v.Trouble = v.Name + ": " + v.Trouble
		}
		out.Trouble = control.JoinKnown("; ", out.Trouble, v.Trouble)
	}
	if len(out.Clusters) == 1 {
		out.Clusters = nil
	}
	return out
}

// earnings updates the diary's jobs and results, and returns what the machine has earned. At a partner, it returns
// what the account has earned.
func (m member) earnings(ctx context.Context, d *diary.Diary) (e control.Earnings) {
	m.asks.Lock()
	defer m.asks.Unlock()
	due := time.Since(m.last.at) >= totalEvery || m.last.trouble != ""
	if due {
		m.askJobs(ctx, d)
	}
	if m.last.trouble == "" {
		m.askFates(ctx, time.Now(), d) // before the total, which then includes these results
	}
	s := m.agent.Status()
	if m.lent {
		if s.Totals != nil {
			e.Tally = s.Totals.Account
		}
		return e
	}
	if due {
		m.last.trouble = trouble(m.agent.Read(ctx, protocol.PathHosts+"/"+s.HostKey.String(), &m.last.host))
		m.last.at = time.Now()
	}
	e = control.Earnings{Tally: reconcile(m.agent.Status().Totals, &m.last.host), Wrong: m.last.host.Wrong, Trouble: m.last.trouble}
	if e.Trouble == "" {
		m.noteCredit(d, e.Tally)
	}
	return e
}

// results are those of a diary, with what became of them.
func results(d *diary.Diary) []control.Result {
	out := []control.Result{}
	for _, r := range d.Results() {
		v := control.Result{Project: r.Project, App: r.App, Job: r.Job, Level: r.Level, Index: r.Index, Began: r.Began, Ended: r.Ended, Returned: r.Returned}
		v.State, v.Text = told(&r)
		if r.Fate != nil {
			v.Credit = r.Fate.Credit
		}
		out = append(out, v)
	}
	return out
}

func trouble(err error) string {
	switch {
	case err == nil:
		return ""
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, remote.ErrUnreachable):
		return "no coordinator is reachable"
	}
	return err.Error()
}

func (m member) askFates(ctx context.Context, now time.Time, d *diary.Diary) {
	before, left := m.last.results, askMost
	jobs := d.Jobs()
	m.last.results = map[task.AttemptID]time.Time{}
	for _, r := range d.Results() {
		if !m.has(r.Project) || r.Fate != nil || !r.Taken() {
			continue
		}
		if at := before[r.Attempt]; now.Sub(at) < askEvery || left == 0 || ctx.Err() != nil {
			m.last.results[r.Attempt] = at
			continue
		}
		left--
		m.last.results[r.Attempt] = now
		fate, answered := m.fate(ctx, &r)
		cancelled := func(j diary.Job) bool { return j.Job == r.Job && j.Project == r.Project && j.State == jobCancelled }
		if fate == nil && answered && slices.ContainsFunc(jobs, cancelled) {
			fate = &diary.Fate{State: jobCancelled}
		}
		if fate != nil {
			d.Note(r, func(r *diary.Result) { r.Fate = fate })
		}
		if fate != nil && fate.State == "wrong" {
			d.NoteJob(r.Job, r.Project, func(j *diary.Job) { j.Wrong++ })
		}
	}
}

// fate returns nil if the result has no verdict, or if the cluster has not answered. A refusal is the answer for a
// private job's task without a verdict, and for a job that is gone.
func (m member) fate(ctx context.Context, r *diary.Result) (fate *diary.Fate, answered bool) {
	var page protocol.AttemptPage
	path := fmt.Sprintf("%s/%s/levels/%d/attempts?from=%d&limit=1", protocol.PathJobs, r.Job, r.Level, r.Index)
	if err := m.agent.Read(ctx, path, &page); err != nil {
		return nil, protocol.HasCode(err, protocol.CodeNotAllowed) || protocol.HasCode(err, protocol.CodeNotFound)
	}
	agreed := 0
	for _, a := range page.Attempts {
		switch {
		case a.Attempt == r.Attempt:
			fate = &diary.Fate{State: a.State, Credit: a.Credit}
		case a.State == "valid":
			agreed++
		}
	}
	if fate != nil && fate.State == "valid" {
		fate.Agreed = agreed
	}
	return fate, true
}

const jobCancelled = "cancelled" // the state of a result whose job was cancelled before its task was final

// told is what became of a task, for the machine's owner: a word for programs, and a sentence.
func told(r *diary.Result) (state, text string) {
	switch {
	case r.Ended.IsZero():
		return "begun", "It has started."
	case r.Failed != "":
		if why, ok := strings.CutPrefix(r.Failed, protocol.FailureAbandoned.String()+": "); ok {
			return "none", "It was given back. " + why
		}
		return "none", "It produced no result: " + r.Failed
	case r.Returned.IsZero():
		return "computed", "It is done and waiting to be returned."
	}
	if r.Ack != protocol.AckAccepted {
		states := map[protocol.Ack]string{protocol.AckGone: "late", protocol.AckRefused: "refused"}
		return cmp.Or(states[r.Ack], "not_needed"), "It was returned, but " + ackText(r.Ack) + "."
	}
	if r.Fate == nil {
		return "returned", "It was returned. The cluster decides whether it counts when its group of tasks is complete."
	}
	switch f := r.Fate; {
	case f.State == "valid" && f.Agreed > 0:
		return "valid", "It counts: " + terminal.Plural(f.Agreed, "other volunteer") + " got the same result."
	case f.State == "valid":
		return "valid", "It counts. Nobody else computed the task."
	case f.State == "wrong":
		return "differs", "Other volunteers got a different result, so it does not count. The usual causes are bad memory and overclocking."
	case f.State == jobCancelled:
		return "not_needed", "Its job was cancelled. The result earns credit if it was checked before the cancellation."
	case f.State == "void":
		return "not_needed", "It does not count: other volunteers recomputed the task as a precaution."
	}
	return "not_needed", "It was not needed: others had finished the task."
}

// Energy returns the diary's days, the newest first.
func (c *Client) Energy() []diary.Day {
	for _, m := range c.members() {
		m.noteTotals(c.Diary)
	}
	return append([]diary.Day{}, c.Diary.Days()...)
}
