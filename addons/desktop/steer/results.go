package steer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/diary"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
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

	projects []protocol.ProjectView
	listed   time.Time
	unlisted error // why that failed

	waiting []string  // projects with running jobs
	waited  time.Time // when that was asked
}

// Credit is what this machine earned, and what became of its latest results. It asks its clusters for some seconds.
func (c *Client) Credit(ctx context.Context) control.Credit {
	ctx, cancel := context.WithTimeout(ctx, askFor)
	defer cancel()
	var mu sync.Mutex
	var clusters []control.ClusterCredit
	inParallel(c.everyone(), func(m member) {
		if m.lent { // the credit that a partner claims to have granted is not added to anything
			m.asks.Lock()
			defer m.asks.Unlock()
			m.askFates(ctx, time.Now(), c.Diary)
			m.askJobs(ctx, c.Diary)
			return
		}
		v := m.credit(ctx, c.Diary)
		mu.Lock()
		defer mu.Unlock()
		clusters = append(clusters, v)
	})
	out := History(c.Diary)
	out.Clusters = slices.SortedFunc(slices.Values(clusters), func(a, b control.ClusterCredit) int { return strings.Compare(a.Name, b.Name) })
	for _, v := range out.Clusters {
		out.Total += v.Total
		out.Valid += v.Valid
		out.Wrong += v.Wrong
		out.Pending += v.Pending
		out.PendingResults += v.PendingResults
		if v.Trouble != "" && len(out.Clusters) > 1 {
			v.Trouble = v.Name + ": " + v.Trouble
		}
		out.Trouble = strings.TrimPrefix(strings.TrimSuffix(out.Trouble+"; "+v.Trouble, "; "), "; ")
	}
	if len(out.Clusters) == 1 {
		out.Clusters = nil
	}
	for _, m := range c.everyone() {
		for i, j := range out.Jobs {
			if m.agent != nil && m.has(j.Project) && j.State != diary.Unlisted {
				out.Jobs[i].Page = pageOf(m.agent.Status().Members, "/jobs/"+j.Job.Job.String())
			}
		}
	}
	return out
}

func (m member) credit(ctx context.Context, d *diary.Diary) control.ClusterCredit {
	m.asks.Lock()
	defer m.asks.Unlock()
	now := time.Now()
	if m.last.trouble == "" {
		m.askFates(ctx, now, d) // first: what was earned in all is then no older than this
	}
	if now.Sub(m.last.at) >= totalEvery || m.last.trouble != "" {
		m.tally(ctx, now, d)
	}
	m.noteCredit(d)
	t := reconcile(m.agent.Status().Totals, &m.last.host)
	return control.ClusterCredit{
		Name: m.address, Total: t.Credit, Valid: t.Valid, Pending: t.PendingCredit, PendingResults: t.PendingResults,
		Wrong: m.last.host.Wrong, Trouble: m.last.trouble,
	}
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
	over := map[task.JobID]bool{}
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
		fate := m.fate(ctx, &r)
		if fate == nil && m.cancelled(ctx, r.Job, over) {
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

func (m member) fate(ctx context.Context, r *diary.Result) *diary.Fate {
	var page protocol.AttemptPage
	path := fmt.Sprintf("%s/%s/levels/%d/attempts?from=%d&limit=1", protocol.PathJobs, r.Job, r.Level, r.Index)
	if m.agent.Read(ctx, path, &page) != nil {
		return nil
	}
	var fate *diary.Fate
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
	return fate
}

const jobCancelled = "cancelled" // the state of a result whose job was cancelled before its task was final

func (m member) cancelled(ctx context.Context, job task.JobID, known map[task.JobID]bool) bool {
	if is, ok := known[job]; ok {
		return is
	}
	var v protocol.JobView
	err := m.agent.Read(ctx, protocol.PathJobs+"/"+job.String(), &v)
	known[job] = err == nil && v.State == "cancelled"
	return known[job]
}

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
		return "valid", fmt.Sprintf("It counts: %s got the same result.", others(f.Agreed))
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

func others(n int) string {
	if n == 1 {
		return "another volunteer"
	}
	return fmt.Sprintf("%d other volunteers", n)
}

// Projects are those of all clusters, allowed or not. It is an error only that no cluster answers.
func (c *Client) Projects(ctx context.Context) ([]control.Project, error) {
	rules := c.Current()
	var mu sync.Mutex
	found, wrong := map[string][]control.Project{}, []error{}
	inParallel(c.everyone(), func(m member) {
		if m.lent && (m.agent.Rules().Finishing || m.agent.Status().Failure != nil) {
			return
		}
		projects, err := m.projects(ctx, m.rules(rules), c.Probes)
		mu.Lock()
		defer mu.Unlock()
		found[m.name] = projects
		if err != nil {
			wrong = append(wrong, err)
		}
	})
	out := []control.Project{}
	for _, name := range slices.Sorted(maps.Keys(found)) {
		out = append(out, found[name]...)
	}
	if len(wrong) == len(found) && len(wrong) > 0 {
		return out, wrong[0]
	}
	return out, nil
}

func (m member) projects(ctx context.Context, r plan.Rules, probes *Probes) ([]control.Project, error) {
	ctx, cancel := context.WithTimeout(ctx, askFor)
	defer cancel()
	m.asks.Lock()
	defer m.asks.Unlock()
	if time.Since(m.last.listed) >= listEvery {
		var there []protocol.ProjectView
		m.last.unlisted = m.agent.Read(ctx, protocol.PathProjects, &there)
		m.last.listed = time.Now()
		if m.last.unlisted == nil {
			m.last.projects = slices.DeleteFunc(there, func(p protocol.ProjectView) bool { return task.CheckHandle(p.Name) != nil })
		}
	}
	var err error
	if text := trouble(m.last.unlisted); text != "" {
		err = errors.New(text)
	}
	out, seen, members := []control.Project{}, map[string]bool{}, m.agent.Status().Members
	view := func(name string) control.Project {
		return control.Project{Name: control.Full(name, m.name), Allowed: r.Allows(name), Native: r.AllowsNative(name), Weight: r.Weights[name], Part: r.Part(name), Partner: m.lent}
	}
	for _, p := range m.last.projects {
		seen[p.Name] = true
		v := view(p.Name)
		v.Known, v.Class, v.Credit = true, p.Class.String(), p.Credit
		if !m.lent {
			v.Request = probes.request(&p)
		}
		v.About, v.Page = quantity.Clip(quantity.Printable(p.Description), maxAbout), pageOf(members, "/projects/"+p.Name)
		v.ProjectProfile = p.Profile.Sanitized()
		out = append(out, v)
	}
	for _, name := range slices.Concat(r.Allow, r.Native) {
		if !seen[name] {
			seen[name] = true
			v := view(name)
			if err != nil {
				v.About = "Cannot check right now whether the cluster has this project: " + err.Error() + "."
			}
			out = append(out, v)
		}
	}
	return out, err
}

// listed returns the projects of each cluster of which every one is allowed and one is to be denied.
func (c *Client) listed(ctx context.Context, deny []string) (map[task.ClusterID][]string, error) {
	rules, each := c.Current(), map[task.ClusterID][]string{}
	for _, said := range deny {
		project, of, _ := strings.Cut(control.Qualify(&rules, said), "@")
		for _, m := range c.members() {
			r := rules.Of(m.id)
			if m.name != of || project == control.All || !r.AllowAll || m.agent == nil || each[m.id] != nil {
				continue
			}
			m.asks.Lock()
			m.last.listed = time.Time{} // else a new project would be denied with it, or not be found
			m.asks.Unlock()
			projects, err := m.projects(ctx, r, nil)
			if err != nil {
				return nil, fmt.Errorf("all projects are allowed, and the cluster's project list is unavailable: %w. To deny all of them: sheaf client deny %s", err, control.Full(control.All, of))
			}
			each[m.id] = []string{}
			for _, p := range projects {
				name, _, _ := strings.Cut(p.Name, "@")
				each[m.id] = append(each[m.id], name)
			}
		}
	}
	return each, nil
}

const maxAbout = 1000 // how much of what a project says of itself is shown, in bytes

func (c *Client) Energy() []diary.Day {
	c.each(func(m member) { m.noteCredit(c.Diary) })
	return append([]diary.Day{}, c.Diary.Days()...)
}
