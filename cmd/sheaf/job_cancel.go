package main

import (
	"fmt"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
)

type jobCancelCommand struct {
	Job jobName `arg:"" help:"The job's id or name."`
	serverFlags
}

func (c *jobCancelCommand) Run(a *app) error {
	s, err := c.connect(a)
	if err != nil {
		return err
	}
	id, err := s.resolveRunning(a, c.Job)
	if err != nil {
		return err
	}
	before, err := s.job(a.Context, id)
	if err != nil {
		return err
	}
	done, err := s.Call(a.Context, protocol.PurposeCancel, protocol.Cancel{Job: id})
	if err != nil {
		return ifNotFound(err, s.seeJobs())
	}
	decided, lost := uint64(0), ""
	if !done.Existed {
		after, err := s.job(a.Context, id)
		if err != nil || after.Progress == nil {
			after = before // a little early, and better than nothing
		}
		decided, _ = unreleased(after)
		lost = lostText(after)
	}
	a.Print(map[string]any{"job": id, "had_ended": done.Existed, "not_released": decided})
	if done.Existed {
		a.Say("Job %s had ended already.", id)
		return nil
	}
	a.Say("Cancelled job %s.", id)
	if lost != "" {
		a.Say("%s", lost)
	}
	return nil
}

// unreleased is how many tasks of the current level are decided and not released, as far as the view's reader may know.
func unreleased(j protocol.JobView) (decided, tasks uint64) {
	if j.Progress == nil || len(j.Levels) == 0 {
		return 0, 0
	}
	l := j.Levels[len(j.Levels)-1]
	all := j.Progress.Accepted + j.Progress.Failed
	return all - min(all, l.Released), l.Tasks
}

// lostText says how many tasks of a cancelled job were decided for nothing; "" where there is none.
func lostText(j protocol.JobView) string {
	decided, tasks := unreleased(j)
	switch {
	case decided == 0:
		return ""
	case j.Progress.Failed == 0:
		return fmt.Sprintf("%d of %s had an accepted result that was not final, so you cannot fetch it.", decided, terminal.Plural(tasks, "task"))
	}
	return fmt.Sprintf("%d of %s were decided but not final, so you cannot fetch them.", decided, terminal.Plural(tasks, "task"))
}
