package main

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/internal/quantity"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/trial"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// fitness is what sheaf app check found out, as --json prints it.
type fitness struct {
	OK        bool        `json:"ok"`     // fit for volunteers, and no task that was tried ended with an error
	Fit       bool        `json:"fit"`    // fit for volunteers
	Errors    int         `json:"errors"` // tasks that were tried, reductions included, and ended with an error of their own
	Job       string      `json:"job"`
	Project   string      `json:"project"`
	Program   task.Digest `json:"program"`
	Platform  string      `json:"platform,omitempty"` // of a native program; its work is nanoseconds of processor time
	Tasks     uint64      `json:"tasks"`              // of the whole job
	Tried     []tried     `json:"tried"`
	Work      spread      `json:"work"` // of a task, as are the next four; counted instructions
	Seconds   spread      `json:"seconds"`
	MemoryMB  *spread     `json:"memory_mb"` // nil where it was not measured, as of native programs that end at once
	Output    spread      `json:"output_bytes"`
	Volunteer needs       `json:"volunteer"`
	Whole     whole       `json:"whole"`
	Problems  []string    `json:"problems"` // why it is not fit, and what to change
	Advice    []string    `json:"advice"`

	bound    bool   // how often tasks are computed is a forecast
	header   uint32 // lines that each task has besides its own
	compared bool   // a program says whether results are equal
}

// tried is one task that was run.
type tried struct {
	Level     uint8       `json:"level"`
	Task      uint64      `json:"task"`
	Exit      task.Exit   `json:"exit"`
	Ended     string      `json:"ended"`
	Work      uint64      `json:"work"`
	Output    task.Digest `json:"output"`
	MemoryMB  *float64    `json:"memory_mb"` // nil where it was not measured
	ProcessMB float64     `json:"process_mb"`
	Seconds   float64     `json:"seconds"`
	Stderr    string      `json:"stderr,omitempty"`
	Runs      []triedOnce `json:"runs"`
}

// triedOnce is one run of a task.
type triedOnce struct {
	Engine    string      `json:"engine"`
	Exit      task.Exit   `json:"exit"`
	Work      uint64      `json:"work"`
	Output    task.Digest `json:"output"`
	Seconds   float64     `json:"seconds"`
	Restarted bool        `json:"restarted,omitempty"` // it went on from a checkpoint
	Error     string      `json:"error,omitempty"`
}

// spread is what tasks take of something, and what they may take.
type spread struct {
	Least  float64 `json:"least"`
	Median float64 `json:"median"`
	Most   float64 `json:"most"`
	Limit  float64 `json:"limit"`
}

// needs is what a volunteer's machine must have.
type needs struct {
	MemoryMB  float64 `json:"memory_mb"`     // it must offer so much to a task
	HeldMB    float64 `json:"held_mb"`       // a task's process held so much here, all included
	Once      int64   `json:"download_once"` // bytes, for all its tasks together
	EachTask  int64   `json:"download_each"` // bytes
	TaskBytes int64   `json:"upload_each"`   // bytes
}

// whole is an estimate for the whole job, its reduction included.
type whole struct {
	Work        float64 `json:"work"` // counted instructions, of all attempts
	CoreSeconds float64 `json:"core_seconds"`
	Attempts    uint64  `json:"attempts"`
	Credits     float64 `json:"credits"`
	OutputBytes float64 `json:"output_bytes"` // of accepted results
}

// judge says what the runs of a job's tasks mean.
func judge(plan *publisher.Plan, samples, reductions []*trial.Sample) *fitness {
	spec := &plan.Spec
	f := &fitness{
		Job: spec.Name, Project: plan.Project, Program: spec.Program, Platform: task.PlatformOf(spec.Meter).String(), Tasks: spec.Count(0), Problems: []string{}, Advice: []string{},
		bound: spec.Check.Bound > 0, compared: spec.Compare != nil, header: plan.Header,
	}
	for _, s := range slices.Concat(samples, reductions) {
		f.Tried = append(f.Tried, describe(s))
	}
	f.measure(spec, samples)
	f.estimate(plan, samples, reductions)
	f.Problems = append(f.Problems, problems(samples, spec.Limits, "limits")...)
	if spec.Reduce != nil {
		if reads := float64(spec.Reduce.FanIn) * f.Output.Most; reads > float64(sandbox.MaxInputBytes) {
			f.Problems = append(f.Problems, fmt.Sprintf("The reduction: the outputs of %d tasks have %s, and one task may read %s. Lower reduce.fan_in, or write less.",
				spec.Reduce.FanIn, quantity.BytesText(int64(reads)), quantity.BytesText(sandbox.MaxInputBytes)))
		}
		f.Problems = append(f.Problems, problems(reductions, spec.Reduce.Limits, "reduce.limits")...)
	}
	if errors, all := ownErrors(samples); all {
		f.Problems = append(f.Problems, errors)
	}
	f.Fit = len(f.Problems) == 0
	f.Errors = len(endedWithError(samples)) + len(endedWithError(reductions))
	f.OK = f.Fit && f.Errors == 0
	f.Advice = append(f.Advice, imageHints(spec, slices.Concat(samples, reductions))...)
	f.Advice = append(f.Advice, hints(f, spec, samples, reductions)...)
	return f
}

func describe(s *trial.Sample) tried {
	t := tried{Level: s.Level, Task: s.Index, Ended: "no result", Seconds: seconds(s.CPU())}
	if r := s.First(); r != nil {
		t.Exit, t.Ended, t.Work, t.Output, t.Stderr = r.Exit, r.Exit.String(), r.Work, r.Outputs.Digest(), r.Diagnostic
		t.ProcessMB = mebibytes(r.Resident)
		if measured(r) {
			memory := mebibytes(r.Memory)
			t.MemoryMB = &memory
		}
	}
	for _, r := range s.Runs {
		once := triedOnce{Engine: r.On(), Exit: r.Exit, Work: r.Work, Seconds: seconds(r.CPU), Restarted: r.Restarted}
		if r.Err != nil {
			once.Error = r.Err.Error()
		} else {
			once.Output = r.Outputs.Digest()
		}
		t.Runs = append(t.Runs, once)
	}
	return t
}

// measured reports whether it is known how much memory a run took: nobody saw that of a native program which ended at
// once.
func measured(r *trial.Run) bool { return !r.Native || r.Memory > 0 }

func seconds(d time.Duration) float64 { return d.Round(time.Millisecond).Seconds() }

// spreadOf is what the samples that have a result take of something.
func spreadOf(samples []*trial.Sample, limit float64, of func(*trial.Sample, *trial.Run) float64) spread {
	var list []float64
	for _, s := range samples {
		if r := s.First(); r != nil {
			list = append(list, of(s, r))
		}
	}
	if len(list) == 0 {
		return spread{Limit: limit}
	}
	slices.Sort(list)
	return spread{list[0], list[len(list)/2], list[len(list)-1], limit}
}

func (f *fitness) measure(spec *task.JobSpec, samples []*trial.Sample) {
	l := spec.Limits
	f.Work = spreadOf(samples, float64(l.Work), func(_ *trial.Sample, r *trial.Run) float64 { return float64(r.Work) })
	f.Seconds = spreadOf(samples, float64(l.Wall)/1000, func(s *trial.Sample, _ *trial.Run) float64 { return seconds(s.CPU()) })
	seen := slices.DeleteFunc(slices.Clone(samples), func(s *trial.Sample) bool { return s.First() == nil || !measured(s.First()) })
	if len(seen) > 0 {
		memory := spreadOf(seen, mebibytes(l.Memory), func(_ *trial.Sample, r *trial.Run) float64 { return mebibytes(r.Memory) })
		f.MemoryMB = &memory
	}
	f.Output = spreadOf(samples, float64(l.Output), func(_ *trial.Sample, r *trial.Run) float64 { return float64(r.Outputs.Size()) })
}

// estimate goes from the samples to the whole job, as if all tasks were like them.
func (f *fitness) estimate(plan *publisher.Plan, samples, reductions []*trial.Sample) {
	spec := &plan.Spec
	f.Volunteer.MemoryMB = mebibytes(spec.Limits.Memory)
	for _, b := range plan.Blobs {
		if b.Digest == spec.Program || spec.Reduce != nil && b.Digest == spec.Reduce.Program {
			f.Volunteer.Once += b.Size
		}
	}
	if spec.Image != nil {
		for _, l := range spec.Image.Layers {
			f.Volunteer.Once += l.Size
		}
	}
	shared := int64(0)
	for _, s := range samples {
		if r := s.First(); r != nil {
			f.Volunteer.HeldMB = max(f.Volunteer.HeldMB, mebibytes(r.Resident))
			f.Volunteer.EachTask = max(f.Volunteer.EachTask, s.Own)
			f.Volunteer.TaskBytes = max(f.Volunteer.TaskBytes, r.Outputs.Size())
			shared = max(shared, r.Fetched-s.Own)
		}
	}
	f.Volunteer.Once += shared
	f.Whole.add(samples, spec.Count(0), spec.CheckOf(0))
	for level := uint8(1); level < spec.Levels() && len(reductions) > 0; level++ {
		f.Whole.add(reductions[:1], spec.Count(level), spec.CheckOf(level))
	}
}

// add counts so many tasks that are like the samples on average.
func (w *whole) add(samples []*trial.Sample, tasks uint64, check task.Check) {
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
	w.CoreSeconds += cpu / n * attempts
	w.Credits += credit / n * attempts
	w.OutputBytes += output / n * float64(tasks)
}
