package main

import (
	"cmp"
	"reflect"
	"time"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

type jobSubmitCommand struct {
	jobFlags
	Project string        `help:"The project that the job belongs to. Default: that of the job file, or one named after your account." placeholder:"NAME"`
	Watch   bool          `help:"Watch the job until it ends."`
	Within  time.Duration `help:"Ask the cluster to promise that the job is done in this time, such as 36h or 2d. The public log tells whether the promise was kept." placeholder:"TIME"`
	tableFlags
	serverFlags
}

func (c *jobSubmitCommand) Run(a *app) error {
	p, err := c.printer(a)
	if err != nil {
		return err
	}
	if err := task.CheckHandle(c.Project); c.Project != "" && err != nil {
		return terminal.Usagef("--project: %v", err)
	}
	if c.CSV == "-" { // standard output is for the table alone
		aside := *a
		aside.Stdout, a = a.Stderr, &aside
	}
	file, err := c.load()
	if err != nil {
		return err
	}
	if file.Job() == nil {
		return c.submitChain(a, p, file)
	}
	plan, err := c.planOf(a, file.Job())
	if err != nil {
		return err
	}
	plan.Project = cmp.Or(c.Project, plan.Project)
	tasks := plan.Spec.Count(0)
	if err := c.confirm(a, tasks); err != nil {
		return err
	}
	s, err := c.connect(a)
	if err != nil {
		return err
	}
	id, err := s.Submit(a.Context, plan, task.Millis(c.Within.Milliseconds()), a.Say)
	if err != nil {
		return err
	}
	a.Print(map[string]any{"job": id, "tasks": tasks, "project": plan.Project, "name": plan.Spec.Name})
	a.Say("Submitted %s of project %s as job %s: %s, each %s.", plan.Spec.Name, plan.Project, id, terminal.Plural(tasks, "task"), checkText(plan.Spec.Check.Replicate, plan.Spec.Check.Bound, plan.Spec.Prove != nil))
	if c.Within > 0 {
		a.Say("Agreed with the cluster: it is to be done within %s.", millisText(uint64(c.Within.Milliseconds())))
	}
	return c.submitted(a, p, s, id)
}

// submitted waits for a job or a chain, if the flags ask for that, or else says how to go on.
func (c *jobSubmitCommand) submitted(a *app, p *tablePrinter, s *session, id task.JobID) error {
	if !a.JSON {
		s.tellGuest(a, id)
		s.tellKept(a, id)
	}
	if !reflect.ValueOf(c.tableFlags).IsZero() {
		return s.awaitTable(a, p, id)
	}
	if c.Watch {
		return s.watch(a, id)
	}
	if a.JSON {
		return nil
	}
	a.Say("Watch it with:         sheaf job watch %s --server %s", id, s.servers)
	a.Say("See its table with:    sheaf job table %s --server %s", id, s.servers)
	a.Say("Fetch results with:    sheaf job fetch %s --out DIR --server %s", id, s.servers)
	a.Say("See its bill with:     sheaf job bill %s --server %s", id, s.servers)
	a.Say("%s", id)
	return nil
}

// awaitTable prints a job's table when it has ended, and ends as watching it does.
func (s *session) awaitTable(a *app, p *tablePrinter, id task.JobID) error {
	if !p.flags.Follow {
		if _, err := s.follow(a, id); err != nil {
			return s.leave(a, id, err)
		}
	}
	if err := s.printTable(p, id); err != nil {
		return s.leave(a, id, err)
	}
	j, err := s.job(a.Context, id)
	if err != nil {
		return err
	}
	return s.outcome(a.Context, j)
}

// tellGuest says what it means to be a guest, where others have work: else guests have all there is. It is a remark
// beside the submission, and no reason to fail.
func (s *session) tellGuest(a *app, id task.JobID) {
	j, err := s.job(a.Context, id)
	if err != nil || j.Class != charter.Guest {
		return
	}
	var v protocol.SharesView
	if s.Remote.GetJSON(a.Context, protocol.PathShares, &v, nil) != nil {
		return
	}
	for _, c := range v.Classes {
		if c.Class != charter.Guest && c.Waiting > 0 {
			a.Say("Nobody has vouched for your account yet, so your jobs get only the computing power that others leave, and others have work now. Ask the operator, or two publishers whom somebody vouched for, to run: sheaf vouch %s --server %s", j.Publisher, s.servers)
			return
		}
	}
}
