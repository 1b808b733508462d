package steer

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/diary"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

const maxJobName = 120 // how much of it is kept, in bytes

// followJobs keeps the diary's unfinished jobs up to date until ctx is done, so that a stopped client can still name
// them. It asks often after the start, then ever more seldom, and respects pauses and limits on the network.
func (c *Client) followJobs(ctx context.Context) {
	for wait := 15 * time.Second; pace.Sleep(ctx, wait); wait = min(wait+wait/4, 15*time.Minute) {
		inParallel(c.members(), func(m member) {
			s := m.agent.Status()
			if m.runs && s.Failure == nil && !s.Barred && s.Reason.Code != plan.CodePaused {
				m.askJobs(ctx, c.Diary)
			}
		})
	}
}

// has reports whether a project, as its owner names it, is this cluster's.
func (m member) has(project string) bool {
	_, of, _ := strings.Cut(project, "@")
	return of == m.name
}

// askJobs updates the diary's unfinished jobs. It leaves most of askFor to other questions.
func (m member) askJobs(ctx context.Context, d *diary.Diary) {
	ctx, cancel := context.WithTimeout(ctx, askFor/3)
	defer cancel()
	open := slices.DeleteFunc(d.Jobs(), func(j diary.Job) bool { return !j.Open() || !m.has(j.Project) })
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

// noteTotals records the credit in the cluster's latest reply.
func (m member) noteTotals(d *diary.Diary) {
	if m.agent == nil {
		return
	}
	if t := m.agent.Status().Totals; t != nil {
		m.noteCredit(d, t.Host)
	}
}

// noteCredit records the machine's total, so that the daily figures keep up with it.
func (m member) noteCredit(d *diary.Diary, t protocol.Tally) {
	s := m.agent.Status()
	d.Earned(time.Now(), s.HostKey, t.Credit, t.Valid <= s.Counts.Acknowledged)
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
