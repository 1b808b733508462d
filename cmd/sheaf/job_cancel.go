package main

import (
	"fmt"
	"strings"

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
	decided, left := uint64(0), ""
	if !done.Existed {
		after, err := s.job(a.Context, id)
		if err != nil || after.Progress == nil {
			after = before // a little early, and better than nothing
		}
		decided, _ = unreleased(after)
		if left = leftText(after, s.servers); after.Chain != nil {
			left = "To go on later, submit it again: what is done and unchanged is not computed again."
		} else if after.PartOf != nil {
			left = strings.TrimSpace(fmt.Sprintf("That stops its chain, %s. %s", after.PartOf.Chain, left))
		}
	}
	a.Print(map[string]any{"job": id, "had_ended": done.Existed, "not_released": decided})
	if done.Existed {
		a.Say("Job %s had ended already.", id)
		return nil
	}
	a.Say("Cancelled job %s.", id)
	if left != "" {
		a.Say("%s", left)
	}
	return nil
}

// showReason says why an operator cancelled a job.
func showReason(a *app, j protocol.JobView) {
	if j.Reason != "" {
		a.Say("  cancelled    by an operator: %s", terminal.Printable(j.Reason))
	}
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

// fetchable reports whether its publisher can fetch what is decided of a job and not final. That is not so of a
// reduction, nor of a job from before the cluster could keep it.
func fetchable(p *protocol.Progress) bool { return p.Readable && p.Level == 0 }

// leftText says what becomes of a cancelled job's tasks that were decided and not final; "" where there is none.
func leftText(j protocol.JobView, servers string) string {
	decided, tasks := unreleased(j)
	text := fmt.Sprintf("%d of %s had a result that was not final", decided, terminal.Plural(tasks, "task"))
	switch {
	case decided == 0:
		return ""
	case !fetchable(j.Progress):
		return text + ", so you cannot fetch it."
	}
	return fmt.Sprintf("%s. You can still fetch it: sheaf job fetch %s --out DIR --server %s", text, j.Job, servers)
}
