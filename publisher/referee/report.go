package referee

import (
	"fmt"
	"slices"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

// Mismatch is a result that this machine has found to be wrong, and has confirmed by repeating its task or a request.
type Mismatch struct {
	Job      task.JobID      `json:"job"`
	Level    uint8           `json:"level"`
	Index    uint64          `json:"index"`
	Accounts []string        `json:"accounts,omitempty"` // that returned the result
	Failed   bool            `json:"failed,omitempty"`   // the cluster calls the task failed, but it succeeds here
	Ruling   protocol.Ruling `json:"ruling"`
}

// hasLies reports whether some mismatches are wrong results, rather than tasks that should not have failed.
func hasLies(all []Mismatch) bool {
	return slices.ContainsFunc(all, func(m Mismatch) bool { return !m.Failed })
}

// Finding is what this machine's samples show about one job.
type Finding struct {
	Job task.JobID `json:"job"`
	protocol.Statement
	Mismatches []Mismatch `json:"mismatches,omitempty"`
	Replaced   int        `json:"replaced,omitempty"` // wrong results that earlier samples found

	Spec  *task.JobSpec `json:"-"`
	Roots []task.Digest `json:"-"` // of the results that the sample met at each level, with errata applied

	partial     bool     // some tasks have no result
	correctable bool     // the cluster can issue errata for the mismatches
	single      uint64   // see protocol.JobView.Single
	excluded    bool     // a referee has convicted accounts over the job
	liars       []string // the accounts that this machine's samples have caught
}

func (f Finding) sampledHere() bool { return f.Checked() && !f.Reported }

// add includes the sample of one level.
func (f *Finding) add(level uint8, x levelRecord) {
	f.Replaced, f.liars = f.Replaced+len(x.Suspects)-len(x.Wrong), append(f.liars, x.Liars...)
	f.Roots = append(f.Roots, x.Root)
	switch {
	case len(x.Wrong) > 0:
		f.refute(x.Wrong)
	case !x.matched():
		f.State, f.Sample, f.WrongAtMost, f.Why = protocol.SampleUncertified, 0, f.Size(), x.Why
		if x.Wanted == 0 {
			f.Why = "this machine could not finish a sample: " + x.Why
		}
	case level > 0:
		f.Unchecked -= x.Sample
		f.Grade()
	default:
		f.Tasks, f.Unit, f.Failed, f.Rate = x.Tasks, x.Unit, uint8(x.Round), x.Rate
		if x.Unit != "" {
			f.Units = x.Units
		}
		f.Sample, f.Targeted, f.Disputed = x.Sample, x.Targeted, x.Disputed
		f.WrongAtMost = x.Round.WrongAtMost(x.Units, x.Sample)
		f.Grade()
	}
}

// refute records that some results are wrong.
func (f *Finding) refute(wrong []Mismatch) {
	f.State, f.Sample, f.WrongAtMost, f.Mismatches, f.Why = protocol.SampleRefuted, 0, f.Size(), wrong, ""
	if len(wrong) > 0 {
		f.Why = "in the sample, " + describe(wrong)
	}
}

// Report is the statement for some results, with the findings behind it. Its state is "" if there are no results.
type Report struct {
	protocol.Statement
	Findings []Finding // sources first

	byJob map[task.JobID]Finding // the same; set if owed
	owed  bool                   // the user can expect a finished check
	open  bool                   // the results were computed from those of other jobs, which it does not cover
}

// Confirm returns an error if the statement does not hold for what the caller has read of a job: if it does not cover the
// job, or if same reports that the sample has met other results. Otherwise a coordinator could show right results to the
// sample, and wrong ones to the user.
func (r Report) Confirm(id task.JobID, same func(Finding) bool) error {
	if !r.owed || r.Err() != nil {
		return nil
	}
	f, covered := r.byJob[id]
	if !covered || f.sampledHere() && !same(f) {
		return fmt.Errorf("%w: job %s has changed since it was sampled; try again", publisher.ErrAnswer, id)
	}
	return nil
}

// Err is publisher.Verdict for the report.
func (r Report) Err() error { return publisher.Verdict(r.Statement, r.owed) }

// String says in one line what is known about the results.
func (r Report) String() string {
	var replaced int
	var single uint64
	text := "The results are " + r.Statement.String()
	for _, f := range r.Findings {
		replaced, single = replaced+f.Replaced, single+f.single
	}
	switch sampled := slices.ContainsFunc(r.Findings, Finding.sampledHere); {
	case sampled && r.Jobs > 1:
		text = "Sample on this machine: the results are " + r.Statement.String()
	case sampled:
		text = fmt.Sprintf("Sample on this machine: job %s is %s", r.Findings[len(r.Findings)-1].Job, r.Statement)
	}
	if r.open {
		text += ". The results of other jobs that these were computed from were NOT checked here"
	}
	if replaced > 0 {
		text += fmt.Sprintf(". Earlier samples found %s, since replaced", terminal.Plural(replaced, "wrong result"))
	}
	if single > 0 {
		text += fmt.Sprintf(". After liars were excluded, no second account was left to repeat %s", terminal.Plural(single, "task"))
	}
	return terminal.Printable(text) + "."
}

// describe names the tasks and the accounts behind some mismatches.
func describe(all []Mismatch) string {
	const most = 12
	var tasks, accounts []string
	failed := 0
	for _, m := range all {
		name := fmt.Sprint(m.Index)
		if m.Level > 0 {
			name += " of " + terminal.LevelName(m.Level)
		}
		if m.Failed {
			failed++
		}
		tasks, accounts = append(tasks, name), append(accounts, m.Accounts...)
	}
	slices.Sort(accounts)
	text := fmt.Sprintf("%s came out differently when recomputed on this machine (%s)", terminal.Plural(len(all), "task"), quantity.List(tasks, most))
	if failed > 0 {
		text += fmt.Sprintf("; the cluster calls %d of them failed", failed)
	}
	if len(accounts) > 0 {
		text += "; the wrong results came from " + quantity.List(slices.Compact(accounts), most)
	}
	return text
}
