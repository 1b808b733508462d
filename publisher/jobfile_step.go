package publisher

import (
	"fmt"
	"math/big"

	"go.yaml.in/yaml/v3"

	"github.com/sheafgrid/sheaf/internal/text/yamlfile"
	"github.com/sheafgrid/sheaf/task"
)

// StepFile is what a job file says of its place in a chain.
type StepFile struct {
	Rounds      uint32 // 0: it is one plain job
	UntilEnough bool
	After       []AfterFile
	Partial     bool
}

// AfterFile names a result that a job reads.
type AfterFile struct {
	Name string // of its folder under /in/results
	Job  string // a job file of the same folder, without its ending; else the id or name of a job in the cluster

	key string // of the job file, for its line
}

// defaultRounds is the most of a job that goes on until enough, and names no number.
const defaultRounds = 1000

// step reads the keys that make a job a step of a chain.
func (r *yamlReader) step(k map[string]*yaml.Node, f *JobFile) {
	if k["partial"] != nil && k["after"] == nil {
		r.Fail(k["partial"], "partial: this key applies only to jobs listed under after; add after, or remove partial")
	}
	if k["rounds"] == nil && k["after"] == nil {
		return
	}
	f.Step = &StepFile{After: r.after(k["after"])}
	if n := k["rounds"]; n != nil {
		f.Step.Rounds, f.Step.UntilEnough = r.rounds(n)
	}
	r.Flag("partial", k["partial"], &f.Step.Partial)
}

func (r *yamlReader) rounds(n *yaml.Node) (most uint32, untilEnough bool) {
	path, want := "rounds", "a number such as 100, the phrase 'until enough', or {at_most: 500}"
	if yamlfile.Is(n, "until enough") {
		return defaultRounds, true
	}
	if untilEnough = n.Kind == yaml.MappingNode; untilEnough {
		path, want, n = "rounds.at_most", "a whole number, such as 500", r.Part(path, n, "at_most")
	}
	if n != nil {
		if v := r.Integer(path, n, big.NewInt(1), big.NewInt(task.MaxRounds), want); v != nil {
			return uint32(v.Uint64()), untilEnough
		}
	}
	return 1, untilEnough // so that {round} is not told as another mistake
}

func (r *yamlReader) after(n *yaml.Node) (links []AfterFile) {
	add := func(key string, name, job *yaml.Node) {
		l := AfterFile{Name: name.Value, Job: r.Text(key, job, "prepare"), key: key}
		if l.Job, _ = cutEnding(l.Job); name == job {
			l.Name = l.Job
		}
		if err := task.CheckStepName(l.Name); err != nil && job.Kind == yaml.ScalarNode && job.Value != "" {
			r.Fail(name, "after: %v. Use the name of a job file in the same directory, or give a cluster job an alias, as in {data: JOB}", err)
		} else if job.Style != 0 && job.Kind == yaml.ScalarNode && job.Value == "" {
			r.Fail(job, "after: must not be empty; specify a job, such as prepare")
		}
		links = append(links, l)
	}
	switch {
	case n == nil:
	case n.Kind == yaml.ScalarNode:
		add("after", n, n)
	case n.Kind == yaml.SequenceNode:
		for i, c := range r.List("after", n, "") {
			add(fmt.Sprintf("after[%d]", i), c, c)
		}
	default:
		for _, f := range r.Fields("after", n, "a job, a list of jobs, or {NAME: JOB}") {
			add("after."+f.Name, f.Key, f.Value)
		}
	}
	return links
}

// lastRound is a specification as it is validated: with the widest number in the place of {round}.
func (f *JobFile) lastRound(spec *task.JobSpec) *task.JobSpec {
	if f.Step == nil {
		return spec
	}
	step := task.Step{Job: *spec, Rounds: f.Step.Rounds}
	return step.Round(step.Rounds, nil)
}
