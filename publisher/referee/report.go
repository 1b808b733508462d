package referee

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

// Mismatch is a result that this machine has found to be wrong, and has confirmed by repeating the task.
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
	Why        string     `json:"why,omitempty"` // why the sample is smaller than intended, or why the job was stopped
	Mismatches []Mismatch `json:"mismatches,omitempty"`
	Replaced   int        `json:"replaced,omitempty"` // wrong results that earlier samples found

	Spec        *task.JobSpec   `json:"-"`
	Root        task.Digest     `json:"-"` // of the results that the sample met, with errata applied
	Roots       task.RoundRoots `json:"-"` // as released; set only by Check
	SpecChecked bool            `json:"-"` // see checkSpec; set only by CheckFolder
	correctable bool            // the cluster can issue errata for the mismatches
	single      uint64          // see protocol.JobView.Single
}

func newFinding(id task.JobID, spec *task.JobSpec) Finding {
	return Finding{Job: id, Spec: spec, Statement: protocol.Unsampled(spec)}
}

func stillRunning(id task.JobID) Finding {
	return Finding{Job: id, Statement: protocol.Statement{State: protocol.SamplePending}, Why: "it is still running. sheaf job watch waits for it, and samples it"}
}

// risk returns the share of the job's results that can be wrong.
func (f *Finding) risk() float64 {
	if f.State != protocol.SampleCertified {
		return 1
	}
	return float64(f.WrongAtMost) / float64(f.Tasks)
}

// add includes the sample of one level.
func (f *Finding) add(level uint8, x levelRecord) {
	f.Why, f.Mismatches, f.Replaced = cmp.Or(f.Why, x.Why), append(f.Mismatches, x.Wrong...), f.Replaced+len(x.Suspects)-len(x.Wrong)
	switch {
	case len(x.Wrong) > 0:
		f.State, f.Sample, f.WrongAtMost = protocol.SampleRefuted, 0, f.Tasks
	case level > 0:
		f.Unchecked -= x.Sample
	case x.Sample > 0:
		f.State, f.Sample, f.WrongAtMost, f.Root = protocol.SampleCertified, x.Sample, x.Round.WrongAtMost(f.Tasks, x.Sample), x.Root
	}
}

// Report lists the findings for a job, or for the jobs of a chain or a sweep.
type Report []Finding

// Certified reports whether a sample has certified every job.
func (r Report) Certified() bool {
	return len(r) > 0 && !slices.ContainsFunc(r, func(f Finding) bool { return f.State != protocol.SampleCertified })
}

// Complete reports whether every job is certified, and no sample is smaller than intended.
func (r Report) Complete() bool {
	return r.Certified() && !slices.ContainsFunc(r, func(f Finding) bool { return f.Why != "" })
}

// Confirm returns an error if a job is certified, but same reports that the caller has read something other than
// what the sample met. Otherwise a coordinator could show right results to the sample, and wrong ones to the user.
func (r Report) Confirm(id task.JobID, same func(Finding) bool) error {
	if slices.ContainsFunc(r, func(f Finding) bool { return f.Job == id && f.State == protocol.SampleCertified && !same(f) }) {
		return fmt.Errorf("%w: job %s has changed since it was sampled; try again", publisher.ErrAnswer, id)
	}
	return nil
}

// Err returns an error that wraps publisher.ErrWrongResults if wrong results were found and not replaced.
func (r Report) Err() error {
	k := slices.IndexFunc(r, func(f Finding) bool { return f.State == protocol.SampleRefuted })
	if k < 0 {
		return nil
	}
	text := ""
	if len(r[k].Mismatches) > 0 {
		text = ": in the sample, " + describe(r[k].Mismatches)
	}
	if r[k].Why != "" {
		text += ". " + r[k].Why
	}
	return fmt.Errorf("job %s is %w%s", r[k].Job, publisher.ErrWrongResults, text)
}

// String says in one line what the samples show, unless Err has more to say.
func (r Report) String() string {
	var sample, tasks, single uint64
	var replaced, certified int
	weakest := r[0]
	for _, f := range r {
		sample, tasks, replaced = sample+f.Sample, tasks+f.Tasks, replaced+f.Replaced
		single += f.single
		if f.State == protocol.SampleCertified {
			certified++
		}
		if cmp.Or(cmp.Compare(f.risk(), weakest.risk()), cmp.Compare(f.Unchecked, weakest.Unchecked)) > 0 {
			weakest = f
		}
	}
	text := fmt.Sprintf("job %s is %s", weakest.Job, weakest.Statement)
	if weakest.State != protocol.SampleCertified {
		text = fmt.Sprintf("job %s is not certified: %s", weakest.Job, weakest.Why)
	} else if weakest.Why != "" {
		text += fmt.Sprintf(" (%s)", weakest.Why)
	}
	if len(r) > 1 {
		text = fmt.Sprintf("%d of %d jobs are certified, by %s of their %s tasks. The weakest: %s", certified, len(r), quantity.Grouped(sample), quantity.Grouped(tasks), text)
	}
	if replaced > 0 {
		text += fmt.Sprintf(". Earlier samples found %s, since replaced", terminal.Plural(replaced, "wrong result"))
	}
	if single > 0 {
		text += fmt.Sprintf(". After liars were excluded, no second account was left to repeat %s", terminal.Plural(single, "task"))
	}
	return "Sample on this machine: " + text + "."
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
