package steer

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/diary"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// How often a cluster is asked for credit while nobody looks: often after the start, and then ever more seldom.
const (
	tallyFirst = 15 * time.Second
	tallyEvery = 15 * time.Minute
)

const maxJobName = 120 // how much of it is kept, in bytes

// Tally asks the clusters what this machine earned, until ctx ends, so that credit falls on the day on which it was
// granted. It asks nothing once the jobs of its results have ended, and respects pauses and limits on the network.
func (c *Client) Tally(ctx context.Context) {
	began := time.Now()
	_ = pace.Every(ctx, tallyFirst, func() error {
		now, paused := time.Now(), c.Status().Rules.Paused
		c.each(func(m member) {
			m.asks.Lock()
			defer m.asks.Unlock()
			s := m.agent.Status()
			may := m.runs && s.Enrolled && s.Failure == nil && !s.Barred && !paused
			news := m.last.at.IsZero() || m.last.trouble != "" || len(m.openJobs(c.Diary)) > 0
			if may && news && now.Sub(m.last.at) >= min(now.Sub(began)/4, tallyEvery) {
				ctx, cancel := context.WithTimeout(ctx, askFor)
				defer cancel()
				m.tally(ctx, now, c.Diary)
			}
		})
		return nil
	})
}

// has reports whether a project, as its owner names it, is this cluster's.
func (m member) has(project string) bool {
	_, of, _ := strings.Cut(project, "@")
	return of == m.name
}

func (m member) openJobs(d *diary.Diary) []diary.Job {
	return slices.DeleteFunc(d.Jobs(), func(j diary.Job) bool { return !j.Open() || !m.has(j.Project) })
}

// askJobs asks about those that have not ended, for a part of the time that there is. The caller holds asks.
func (m member) askJobs(ctx context.Context, d *diary.Diary) {
	ctx, cancel := context.WithTimeout(ctx, askFor/3)
	defer cancel()
	open := m.openJobs(d)
	for _, j := range open[:min(len(open), askMost)] {
		var v protocol.JobView
		err := m.agent.Read(ctx, protocol.PathJobs+"/"+j.Job.String(), &v)
		if protocol.HasCode(err, protocol.CodeNotFound) {
			d.NoteJob(j.Job, j.Project, func(j *diary.Job) { j.State = diary.Unlisted })
		} else if err == nil {
			d.NoteJob(j.Job, j.Project, func(j *diary.Job) { describe(j, &v) })
		} else {
			return
		}
	}
}

// tally asks for jobs first: the total then has all that the ended ones brought. The caller holds asks.
func (m member) tally(ctx context.Context, now time.Time, d *diary.Diary) {
	m.askJobs(ctx, d)
	key := m.agent.Status().HostKey
	err := m.agent.Read(ctx, protocol.PathHosts+"/"+key.String(), &m.last.host)
	if m.last.at, m.last.trouble = now, trouble(err); err == nil {
		d.Earned(now, key, m.last.host.Credit, m.last.host.Valid <= m.agent.Status().Counts.Acknowledged)
	}
}

// noteCredit records the credit in the cluster's latest reply, so that the daily figures keep up with the total.
func (m member) noteCredit(d *diary.Diary) {
	s := m.agent.Status()
	if s.Totals != nil {
		d.Earned(time.Now(), s.HostKey, s.Totals.Host.Credit, s.Totals.Host.Valid <= s.Counts.Acknowledged)
	}
}

func describe(j *diary.Job, v *protocol.JobView) {
	j.Name, j.State, j.Tasks = quantity.Clip(quantity.Printable(v.Name), maxJobName), v.State, 0
	if task.CheckHandle(j.State) != nil {
		j.State = diary.Unlisted
	}
	for _, l := range v.Levels {
		j.Tasks += l.Tasks
	}
}

// History is what a diary knows without its clusters.
func History(d *diary.Diary) control.Credit {
	out := control.Credit{Results: results(d), Jobs: []control.Job{}, Days: []control.DayCredit{}}
	for _, j := range d.Jobs() {
		out.Jobs = append(out.Jobs, control.Job{Job: j, Text: control.PartText(j)})
	}
	for _, day := range d.Days() {
		out.Days = append(out.Days, control.DayCredit{Day: day.Day, Results: day.Results, Credit: day.Credit})
	}
	return out
}

// pageOf is the address of a page on the site of a cluster with these coordinators; "": none is known.
func pageOf(members []protocol.Member, path string) string {
	for _, m := range members {
		if m.URL != "" {
			site, _, _ := strings.Cut(m.URL, "#") // browsers do not check a fingerprint
			return strings.TrimRight(site, "/") + path
		}
	}
	return ""
}
