package publisher

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/text/yamlfile"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/software"
	"github.com/sheafgrid/sheaf/task"
)

// ChainPlan is a Plan for a chain.
type ChainPlan struct {
	Project  string
	Chain    task.Chain  // valid
	Keep     task.Millis // of the chain as a whole
	Versions []Version   // of all steps, none twice
	Blobs    []Blob      // the same
	Warnings []string
	Strict   bool // of some step

	steps  []*Plan
	single bool // the only step is an ordinary job
}

// FindJob gives the id of a job or chain in a cluster, by its id or name. Its error ends the sentence "there is no such
// job file, and …".
type FindJob func(name string) (task.JobID, error)

// PlanOptions are the surroundings in which a job is planned.
type PlanOptions struct {
	Python   software.PythonTools             // used for every step that has no tools of its own
	Try      TryTask                          // measures calls for ChunkAuto; if nil, they are not packed
	Find     FindJob                          // nil means that the job runs on this machine, and cannot depend on a cluster's jobs
	Results  func() (Source, error)           // returns the cluster whose results input columns may name; may be nil
	Progress func(read, all int64)            // may be nil
	Warn     func(format string, args ...any) // receives the plan's warnings; may be nil

	Environments software.EnvironmentTools // used for every step that has no tools of its own
}

// PlanWith reads the files that the steps name, each once. An ordinary job becomes a chain of one step. It leaves c
// unchanged, so several goroutines may plan the same job.
func (c *ChainFile) PlanWith(ctx context.Context, o PlanOptions) (*ChainPlan, error) {
	if c == nil || len(c.Steps) == 0 {
		return nil, CodeUsage.Errorf("the job is empty; read a job file with publisher.LoadChain")
	}
	if o.Find == nil {
		o.Find = notHere
	}
	p, err := c.plan(ctx, o)
	if err == nil && o.Warn != nil {
		for _, text := range p.Warnings {
			o.Warn("%s", text)
		}
	}
	return p, err
}

func (c *ChainFile) plan(ctx context.Context, o PlanOptions) (*ChainPlan, error) {
	if c.fetched != "" {
		return c.planRepeat(ctx)
	}
	p := &ChainPlan{Project: c.Project, Chain: task.Chain{Name: c.Name}, Warnings: slices.Clone(c.warnings)}
	if f := c.Job(); f != nil {
		job, err := f.planner(software.Memo{}, o).plan(ctx)
		if err != nil {
			return nil, err
		}
		p.Project, p.Keep, p.single = cmp.Or(p.Project, job.Project), job.Keep, true
		p.Chain = task.Chain{Name: job.Spec.Name, Steps: []task.Step{{Job: job.Spec}}}
		p.add(job)
		return p, nil
	}
	for _, f := range c.Steps { // what can be told at once comes before files are read
		links, err := c.links(f, o.Find)
		if err != nil {
			return nil, err
		}
		p.Chain.Steps = append(p.Chain.Steps, task.Step{Name: c.names[f], After: links, Rounds: f.Step.Rounds, UntilEnough: f.Step.UntilEnough, Partial: f.Step.Partial})
	}
	read := software.Memo{}
	for i, f := range c.Steps {
		job, err := f.planner(read, o).plan(ctx)
		if err != nil {
			return nil, err
		}
		step := &p.Chain.Steps[i]
		if step.Job = job.Spec; step.Rounds > 0 && f.Reduce != nil && f.lines["reduce.fan_in"] == 0 {
			step.Job.Reduce.FanIn = uint32(min(max(2, step.Job.Count(0)), task.MaxFanIn)) // each level is a wait in every round
		}
		if err := step.Validate(); err != nil {
			return nil, f.invalid(err)
		}
		p.add(job)
	}
	p.chooseKeep()
	if _, err := protocol.DecodeChain(protocol.EncodeChain(&p.Chain)); err != nil {
		return nil, fmt.Errorf("%w: %s: %w", ErrJobFile, c.Name, err)
	}
	return p, nil
}

// notHere is the FindJob for a run on this machine.
func notHere(string) (task.JobID, error) {
	return task.JobID{}, errors.New("a local run cannot read a cluster job's results; add that job file, or use sheaf job submit")
}

func (c *ChainFile) links(f *JobFile, find FindJob) (links []task.Link, err error) {
	for _, l := range f.Step.After {
		link := task.Link{Name: l.Name}
		if !slices.Contains(c.folder, l.Job) {
			if link.Job, err = find(l.Job); err != nil {
				if _, notID := task.ParseJobID(l.Job); notID == nil {
					return nil, f.Fail(l.key, "%w", err)
				}
				missing := fmt.Sprintf("there is no %s.yaml beside this file", l.Job)
				if near := yamlfile.Nearest(strings.ToLower(l.Job), c.folder); near != "" && near != stepName(f.Path) {
					missing += fmt.Sprintf(" (did you mean %s?)", near)
				}
				return nil, f.Fail(l.key, "%s, and %w", missing, err)
			}
		}
		links = append(links, link)
	}
	return links, nil
}

// add takes what a step needs, but for the blobs that are stored for earlier ones.
func (p *ChainPlan) add(job *Plan) {
	p.Blobs = withBlobs(p.Blobs, job.Blobs)
	for _, v := range job.Versions {
		if !slices.ContainsFunc(p.Versions, func(known Version) bool { return known.Program == v.Program && known.Meter == v.Meter }) {
			p.Versions = append(p.Versions, v)
		}
	}
	p.Strict = p.Strict || job.Strict
	p.steps, p.Warnings = append(p.steps, job), append(p.Warnings, job.Warnings...)
}

// chooseKeep takes the longest keep that a step names, if each final step names one: the keep of what only prepares a
// result must not delete that result.
func (p *ChainPlan) chooseKeep() {
	for _, step := range p.steps {
		p.Keep = max(p.Keep, step.Keep)
	}
	final := FinalSteps(&p.Chain)
	for i, step := range p.Chain.Steps {
		if p.Keep > 0 && p.steps[i].Keep == 0 && slices.Contains(final, step.Name) {
			p.Keep = 0
			p.Warnings = append(p.Warnings, fmt.Sprintf("the keep setting is ignored: a chain's results are deleted together, and its final step, %s, does not set keep", step.Name))
		}
	}
}

// Round is the plan of a step's job in a round, counted from 1, that reads some results. They are not among its blobs.
func (p *ChainPlan) Round(step int, round uint32, results []task.Input) *Plan {
	job := *p.steps[step]
	job.Project, job.Spec, job.Blobs = p.Project, *p.Chain.Steps[step].Round(round, results), slices.Clip(job.Blobs)
	return &job
}

// Job returns the plan of the only step if that step is an ordinary job, and nil otherwise.
func (p *ChainPlan) Job() *Plan {
	if !p.single {
		return nil
	}
	job := *p.steps[0]
	job.Project = p.Project
	return &job
}

// MaxTasks returns the number of tasks if every round runs, not counting reductions.
func (p *ChainPlan) MaxTasks() (n uint64) {
	for _, s := range p.Chain.Steps {
		n += s.Job.Count(0) * uint64(max(1, s.Rounds))
	}
	return n
}
