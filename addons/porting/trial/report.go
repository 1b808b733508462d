package trial

import (
	"fmt"
	"math"
	"slices"

	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// Report says whether a job is fit for volunteers, and what it needs. Its JSON form is the answer of sheaf app check.
type Report struct {
	OK        bool            `json:"ok"`     // the job is fit, and no sampled task exited with an error
	Fit       bool            `json:"fit"`    // there are no Problems
	Errors    int             `json:"errors"` // sampled tasks, including reductions, whose program exited with an error code
	Job       string          `json:"job"`
	Project   string          `json:"project"`
	Program   task.Digest     `json:"program"`
	Platform  string          `json:"platform,omitempty"` // set only for a native program
	Tasks     uint64          `json:"tasks"`              // in the whole job
	Tried     []Tried         `json:"tried"`
	Work      Spread[Work]    `json:"work"` // per task, like the next three fields
	Seconds   Spread[Seconds] `json:"seconds"`
	MemoryMB  *Spread[MiB]    `json:"memory_mb"` // nil if no task's memory was measured
	Output    Spread[Bytes]   `json:"output_bytes"`
	Volunteer Needs           `json:"volunteer"`
	Whole     Estimate        `json:"whole"`
	Problems  Remarks         `json:"problems"` // why the job is unfit, and what to change
	Advice    Remarks         `json:"advice"`

	Plan                *publisher.Plan `json:"-"`
	Samples, Reductions []*Sample       `json:"-"`
}

// Remarks are sentences for the job's author.
type Remarks []string

func (r *Remarks) addf(format string, args ...any) { *r = append(*r, fmt.Sprintf(format, args...)) }

// add appends the texts that are neither empty nor already present.
func (r *Remarks) add(texts ...string) {
	for _, text := range texts {
		if text != "" && !slices.Contains(*r, text) {
			*r = append(*r, text)
		}
	}
}

// Tried summarizes a sampled task.
type Tried struct {
	Level     uint8       `json:"level"`
	Task      uint64      `json:"task"`
	Exit      task.Exit   `json:"exit"`
	Ended     string      `json:"ended"`
	Work      uint64      `json:"work"`
	Output    task.Digest `json:"output"`
	MemoryMB  *MiB        `json:"memory_mb"` // nil if a native program exited before it could be measured
	ProcessMB MiB         `json:"process_mb"`
	Seconds   Seconds     `json:"seconds"`
	Stderr    string      `json:"stderr,omitempty"`
	Runs      []TriedRun  `json:"runs"`
}

// TriedRun summarizes one run of a sampled task.
type TriedRun struct {
	Engine    string      `json:"engine"`
	Exit      task.Exit   `json:"exit"`
	Work      uint64      `json:"work"`
	Output    task.Digest `json:"output"`
	Seconds   Seconds     `json:"seconds"`
	Restarted bool        `json:"restarted,omitempty"` // the run resumed from a checkpoint
	Error     string      `json:"error,omitempty"`
}

// Spread says how much of a resource the sampled tasks used, and how much they may use.
type Spread[N ~float64] struct {
	Least  N `json:"least"`
	Median N `json:"median"`
	Most   N `json:"most"`
	Limit  N `json:"limit"`
}

// spreadOf sorts the values and returns their spread.
func spreadOf[N ~float64](values []N, limit N) Spread[N] {
	if len(values) == 0 {
		return Spread[N]{Limit: limit}
	}
	slices.Sort(values)
	return Spread[N]{values[0], values[len(values)/2], slices.Max(values), limit}
}

// Needs is what the job requires of a volunteer's machine.
type Needs struct {
	MemoryMB  MiB   `json:"memory_mb"`     // what the machine must offer to a task
	HeldMB    MiB   `json:"held_mb"`       // peak resident memory of a task's process
	Once      int64 `json:"download_once"` // bytes, shared by all tasks
	EachTask  int64 `json:"download_each"` // bytes
	TaskBytes int64 `json:"upload_each"`   // bytes
}

// Estimate extrapolates from the samples to the whole job, including its reduction.
type Estimate struct {
	Work        float64 `json:"work"` // counted instructions of all attempts
	CoreSeconds Seconds `json:"core_seconds"`
	Attempts    uint64  `json:"attempts"`
	Credits     float64 `json:"credits"`
	OutputBytes Bytes   `json:"output_bytes"` // of accepted results
}

// Judge evaluates the runs that Try returned.
func Judge(plan *publisher.Plan, samples, reductions []*Sample) *Report {
	spec := &plan.Spec
	f := &Report{
		Job: spec.Name, Project: plan.Project, Program: spec.Program, Platform: task.PlatformOf(spec.Meter).String(), Tasks: spec.Count(0),
		Problems: Remarks{}, Advice: Remarks{}, Plan: plan, Samples: samples, Reductions: reductions,
	}
	all := slices.Concat(samples, reductions)
	for _, s := range all {
		f.Tried = append(f.Tried, s.summary())
		r := s.First()
		if r != nil && spec.ImageDisk(s.Level) > 0 {
			f.Advice.add(ImageAdvice(&r.Outcome, r.Diagnostic, spec.Lock() != nil)...)
		}
		if r != nil && r.Exit != 0 { // findProblems explains the limits that stop a task
			f.Advice.add(publisher.LimitAdvice(spec, s.Level, 0, r.Diagnostic))
		}
	}
	slices.Sort(f.Advice)
	f.measure(spec)
	f.estimate(spec)
	f.findProblems(spec)
	f.Fit, f.Errors = len(f.Problems) == 0, len(WithErrors(all))
	f.OK = f.Fit && f.Errors == 0
	if f.Fit { // tuning can wait until the problems are fixed
		f.adviseOnLength(spec)
		f.adviseOnLimits()
	}
	return f
}

func (s *Sample) summary() Tried {
	t := Tried{Level: s.Level, Task: s.Index, Ended: "no result", Seconds: ToSeconds(s.CPU())}
	if r := s.First(); r != nil {
		t.Exit, t.Ended, t.Work, t.Output, t.Stderr = r.Exit, r.Exit.String(), r.Work, r.Outputs.Digest(), r.Diagnostic
		t.ProcessMB = ToMiB(r.Resident)
		if !r.Native || r.Memory > 0 {
			t.MemoryMB = new(ToMiB(r.Memory))
		}
	}
	for _, r := range s.Runs {
		once := TriedRun{Engine: r.On(), Exit: r.Exit, Work: r.Work, Seconds: ToSeconds(r.CPU), Restarted: r.Restarted}
		if r.Err != nil {
			once.Error = r.Err.Error()
		} else {
			once.Output = r.Outputs.Digest()
		}
		t.Runs = append(t.Runs, once)
	}
	return t
}

// measure records what the sampled tasks used. Tasks without an outcome are skipped.
func (f *Report) measure(spec *task.JobSpec) {
	l := spec.Limits
	var (
		work    []Work
		seconds []Seconds
		memory  []MiB
		output  []Bytes
	)
	v := &f.Volunteer
	for i, s := range f.Samples {
		r, t := s.First(), f.Tried[i]
		if r == nil {
			continue
		}
		work, seconds, output = append(work, Work(t.Work)), append(seconds, t.Seconds/Seconds(spec.Setup.Cores())), append(output, Bytes(r.Outputs.Size()))
		if t.MemoryMB != nil {
			memory = append(memory, *t.MemoryMB)
		}
		v.HeldMB = max(v.HeldMB, t.ProcessMB)
		v.EachTask = max(v.EachTask, s.Own)
		v.Once = max(v.Once, r.Fetched-s.Own)
	}
	f.Work = spreadOf(work, Work(l.Work))
	f.Seconds = spreadOf(seconds, Seconds(l.Wall)/1000)
	f.Output = spreadOf(output, Bytes(l.Output))
	v.MemoryMB, v.TaskBytes = ToMiB(spec.MemoryOf(0)), int64(f.Output.Most)
	if memory != nil {
		f.MemoryMB = new(spreadOf(memory, ToMiB(l.Memory)))
	}
}

// estimate adds the programs to a volunteer's downloads, and extrapolates to the whole job as if all its tasks were
// like the samples.
func (f *Report) estimate(spec *task.JobSpec) {
	for _, b := range f.Plan.Blobs {
		if b.Digest == spec.Program || spec.Reduce != nil && b.Digest == spec.Reduce.Program {
			f.Volunteer.Once += b.Size
		}
	}
	if spec.Image != nil {
		for _, l := range spec.Image.Layers {
			f.Volunteer.Once += l.Size
		}
	}
	f.Whole.add(f.Samples, spec.Count(0), spec.CheckOf(0))
	for level := uint8(1); level < spec.Levels() && len(f.Reductions) > 0; level++ {
		f.Whole.add(f.Reductions[:1], spec.Count(level), spec.CheckOf(level))
	}
}

// add counts a number of tasks that each use as much as the average sample.
func (w *Estimate) add(samples []*Sample, tasks uint64, check task.Check) {
	var n, work, cpu, credit, output float64
	for _, s := range samples {
		if r := s.First(); r != nil {
			n++
			work += float64(r.Work)
			cpu += s.CPU().Seconds()
			credit += float64(validation.Credit(r.Work))
			output += float64(r.Outputs.Size())
		}
	}
	if n == 0 {
		return
	}
	attempts := float64(tasks) * publisher.Executions(check, tasks)
	w.Attempts += uint64(math.Round(attempts))
	w.Work += work / n * attempts
	w.CoreSeconds += Seconds(cpu / n * attempts)
	w.Credits += credit / n * attempts
	w.OutputBytes += Bytes(output / n * float64(tasks))
}
