package main

import (
	"cmp"
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

func (c *jobSubmitCommand) submitChain(a *app, p *tablePrinter, file *publisher.ChainFile) error {
	if c.Within != 0 {
		return terminal.Usagef("--within: a cluster promises a time only for a single job, and %s is a chain; submit it without --within", c.File)
	}
	s, err := c.connect(a)
	if err != nil {
		return err
	}
	plan, err := c.chainPlanOf(a, file, s.finder(a))
	if err != nil {
		return err
	}
	plan.Project = cmp.Or(c.Project, plan.Project)
	tasks := mostTasks(&plan.Chain)
	if err := c.confirm(a, tasks); err != nil {
		return err
	}
	id, err := s.SubmitChain(a.Context, plan, a.Say)
	if err != nil {
		return err
	}
	a.Print(map[string]any{"job": id, "tasks": tasks, "project": plan.Project, "name": plan.Chain.Name, "steps": len(plan.Chain.Steps)})
	a.Say("Submitted %s of project %s as job %s: %s.", plan.Chain.Name, plan.Project, id, chainText(&plan.Chain))
	if !c.Watch && !a.JSON && reflect.ValueOf(c.tableFlags).IsZero() { // whoever watches is told of each job
		s.tellReused(a, id)
	}
	return c.submitted(a, p, s, id)
}

// finder looks for the jobs that a chain comes after.
func (s *session) finder(a *app) publisher.FindJob {
	found := map[string]task.JobID{}
	return func(name string) (id task.JobID, err error) {
		if id, known := found[name]; known {
			return id, nil
		}
		if id, err = s.resolve(a, jobName(name)); err != nil {
			return id, err
		}
		j, err := s.keptJob(a.Context, id)
		switch {
		case err != nil:
			return id, err
		case j.Name == name && !s.published(j): // anybody could have taken the name
			return id, fmt.Errorf("only another account has a job of this name; to read its result all the same, write its id, %s", id)
		case j.State == "cancelled" || j.State == "stopped":
			return id, fmt.Errorf("job %s was cancelled or has stopped, so it has no result; submit that one again first", id)
		}
		found[name] = id
		return id, nil
	}
}

// How long a submission waits to see what is taken over: after the last such job, and in all.
const (
	reuseQuiet    = 300 * time.Millisecond
	reusePatience = 5 * time.Second
)

// tellReused says which steps a new chain takes over. It is a remark beside the submission, and no reason to fail.
func (s *session) tellReused(a *app, id task.JobID) {
	var c protocol.ChainView
	for began, changed := time.Now(), time.Now(); time.Since(changed) < reuseQuiet && time.Since(began) < reusePatience; time.Sleep(reuseQuiet / 6) {
		j, err := s.job(a.Context, id)
		if err != nil || j.Chain == nil {
			return
		}
		if j.Chain.Reused > c.Reused {
			changed = time.Now()
		}
		if c = *j.Chain; j.State != "running" {
			break
		}
	}
	var names []string
	for _, step := range c.Steps {
		if n := reusedRounds(&step); n > 0 && step.MaxRounds > 0 {
			names = append(names, terminal.Plural(n, "round")+" of "+step.Name)
		} else if n > 0 {
			names = append(names, step.Name)
		}
	}
	if len(names) > maxNamesakes {
		names = append(names[:maxNamesakes:maxNamesakes], fmt.Sprintf("and %d more", len(names)-maxNamesakes))
	}
	if len(names) > 0 {
		a.Say("Taken over so far, and not computed again: %s.", terminal.Printable(strings.Join(names, ", ")))
	}
}
