package diary

import (
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

const maxJobs = 200 // how many are remembered: those that got a result last

// Job is one that this machine returned results for.
type Job struct {
	Job     task.JobID `json:"job"`
	Project string     `json:"project"`
	App     string     `json:"app"`
	Results uint64     `json:"results"`         // that the cluster took
	Wrong   uint64     `json:"wrong,omitempty"` // of these, as far as it was asked
	Last    time.Time  `json:"last"`            // when the latest was returned

	// As the cluster said last; empty: it was not asked.
	Name  string `json:"name,omitempty"`
	Tasks uint64 `json:"tasks,omitempty"` // of all levels so far
	State string `json:"state,omitempty"` // as protocol.JobView has it, or Unlisted
}

// Unlisted is the state of a job that its cluster does not show.
const Unlisted = "unlisted"

// Open reports whether the cluster may have more to say about it.
func (j *Job) Open() bool { return j.State == "" || j.State == "running" }

func (b *book) job(id task.JobID, project string) int {
	return slices.IndexFunc(b.Jobs, func(j Job) bool { return j.Job == id && j.Project == project })
}

// count adds a result to its job, if the cluster took it.
func (b *book) count(r *Result) {
	if !r.Taken() {
		return
	}
	j := Job{Job: r.Job, Project: r.Project, App: r.App}
	if i := b.job(r.Job, r.Project); i >= 0 {
		j = b.Jobs[i]
		b.Jobs = slices.Delete(b.Jobs, i, i+1)
	}
	j.Results, j.Last = j.Results+1, r.Returned
	b.Jobs = append(b.Jobs[max(0, len(b.Jobs)-maxJobs+1):], j)
}

// Taken reports whether the task brought a result, and the cluster took it.
func (r *Result) Taken() bool {
	return !r.Returned.IsZero() && r.Failed == "" && r.Ack == protocol.AckAccepted
}

// NoteJob changes what is known of a job, if it is still remembered.
func (d *Diary) NoteJob(id task.JobID, project string, change func(j *Job)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if i := d.book.job(id, project); i >= 0 {
		before := d.book.Jobs[i]
		change(&d.book.Jobs[i])
		d.changed = d.changed || d.book.Jobs[i] != before
	}
}

// Jobs are those that got a result last, the latest first. The caller owns them.
func (d *Diary) Jobs() []Job {
	d.mu.Lock()
	defer d.mu.Unlock()
	all := slices.Clone(d.book.Jobs)
	slices.Reverse(all)
	return all
}

// Earned takes the credit that a cluster says a host has in all, and adds what is new of it to the day of a time.
// Credit that was taken back is not counted again when it returns. The first total of a host belongs to no day, unless
// it is known to be recent: it may be that of years.
func (d *Diary) Earned(now time.Time, host task.Key, total int64, recent bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	before, known := d.book.Credit[host.String()]
	if known && total <= before || total < 0 {
		return
	}
	if d.book.Credit == nil {
		d.book.Credit = map[string]int64{}
	}
	d.book.Credit[host.String()], d.changed = total, true
	if total > before && (known || recent) {
		d.book.add(now, Day{Credit: total - before})
	}
}
