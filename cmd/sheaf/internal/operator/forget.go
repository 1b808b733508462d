package operator

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli/operate"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/account"
	"github.com/sheafgrid/sheaf/publisher/cluster"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

type forgetCommand struct {
	Jobs      []string       `arg:"" optional:"" name:"job" help:"IDs of jobs or chains. Or select them with --project, --publisher or --older-than."`
	Project   *string        `help:"Select this project's jobs." placeholder:"NAME"`
	Publisher *string        `help:"Select the jobs of the account with this name or key." placeholder:"ACCOUNT"`
	OlderThan *time.Duration `help:"Select jobs that ended more than this long ago, such as 90d or 2y." placeholder:"TIME"`
	Reason    string         `help:"The reason, which is shown to the jobs' publishers." placeholder:"TEXT"`
	Notice    *time.Duration `help:"Grace period in which publishers can still fetch the results. Default: the policy's notice_days. Only an admin can shorten it; 0 deletes the results now." placeholder:"TIME"`
	Withdraw  bool           `help:"Withdraw the deletion notices and keep the results."`
	Yes       bool           `help:"Do not ask for confirmation."`
	operate.Flags
}

func (c *forgetCommand) Run(a *app) error {
	if err := c.check(); err != nil {
		return err
	}
	s, err := c.Operator(a)
	if err != nil {
		return err
	}
	policy, err := account.Get[protocol.PolicyView](a.Context, s.Account, protocol.PathPolicy)
	if err != nil {
		return err
	}
	request := protocol.GiveNotice{Notice: task.Millis(policy.Policy.Notice) * charter.Day, Reason: c.Reason, Withdraw: c.Withdraw}
	if c.Notice != nil {
		request.Notice = task.Millis(c.Notice.Milliseconds())
	}
	jobs, err := c.choose(a, s, policy.Time)
	if err != nil {
		return err
	}
	until := policy.Time + request.Notice
	jobs = slices.DeleteFunc(jobs, func(j protocol.JobView) bool { return !c.changes(j, until) })
	ids, bytes := []task.JobID{}, uint64(0)
	for _, j := range jobs {
		ids, bytes = append(ids, j.Job), bytes+j.Stored
	}
	if len(jobs) > 0 {
		showToForget(a, jobs, bytes)
		if err := a.Confirm(c.Yes, c.question(len(jobs), bytes, request.Notice)); err != nil {
			return err
		}
	}
	for request.Jobs = range slices.Chunk(ids, protocol.MaxNoticed) {
		if _, err := s.Call(a.Context, protocol.PurposeGiveNotice, request); err != nil {
			return err
		}
	}
	a.Print(struct {
		Jobs        []task.JobID `json:"jobs"`
		Notice      task.Millis  `json:"notice_ms"`
		StoredBytes uint64       `json:"stored_bytes"`
		Withdrawn   bool         `json:"withdrawn"`
	}{ids, request.Notice, bytes, c.Withdraw})
	return c.showResult(a, s, jobs, request.Notice, until)
}

func (c *forgetCommand) check() error {
	empty := func(flag *string) bool { return flag != nil && strings.TrimSpace(*flag) == "" }
	outside := func(flag *time.Duration) bool {
		return flag != nil && (*flag < 0 || flag.Milliseconds() > int64(protocol.MaxKeep))
	}
	switch chosen := c.Project != nil || c.Publisher != nil || c.OlderThan != nil; {
	case empty(c.Project) || empty(c.Publisher): // an unset shell variable must not select all jobs
		return terminal.Usagef("--project and --publisher must not be empty")
	case chosen == (len(c.Jobs) > 0):
		return terminal.Usagef("which jobs? Give either their IDs, or --project, --publisher or --older-than; to see who uses the most space, run: sheaf operator usage")
	case outside(c.OlderThan) || outside(c.Notice):
		return terminal.Usagef("--older-than and --notice: expected 0 to 100y")
	case c.Withdraw && (c.Notice != nil || c.Reason != ""):
		return terminal.Usagef("--withdraw cannot be combined with --notice or --reason")
	case c.Withdraw:
		return nil
	}
	return checkReason(c.Reason)
}

// choose finds the jobs that the command line names.
func (c *forgetCommand) choose(a *app, s *session, now task.Millis) (jobs []protocol.JobView, err error) {
	for _, text := range slices.Compact(slices.Sorted(slices.Values(c.Jobs))) {
		id, err := task.ParseJobID(text)
		if err != nil {
			return nil, terminal.Usagef("%q is not a job ID; see sheaf job list", text)
		}
		j, err := s.Job(a.Context, id)
		if err == nil {
			err = cluster.CheckForgettable(j, "sheaf operator cancel")
		}
		if err != nil {
			return nil, err
		}
		jobs = append(jobs, j)
	}
	if len(jobs) > 0 {
		return jobs, nil
	}
	filter := url.Values{}
	if c.Project != nil {
		filter.Set("project", *c.Project)
	}
	if c.OlderThan != nil {
		filter.Set("ended_before", fmt.Sprint(max(1, int64(now)-c.OlderThan.Milliseconds())))
	}
	if c.Publisher != nil {
		p, err := s.FindParty(a.Context, "account:"+strings.TrimSpace(*c.Publisher))
		if err != nil {
			return nil, err
		}
		filter.Set("publisher", p.Key.String())
	}
	return s.Kept(a.Context, filter)
}

// changes reports whether the command would change a job's retention. An earlier deletion date can hide a notice, so
// any job with such a date may have a notice to withdraw.
func (c *forgetCommand) changes(j protocol.JobView, until task.Millis) bool {
	r := j.Retention
	if c.Withdraw {
		return r != nil && r.Forgotten == 0 && r.Cause != protocol.ForgetPublisher
	}
	return r == nil || r.Forgotten == 0 && r.Until > until
}

func (c *forgetCommand) question(jobs int, bytes uint64, notice task.Millis) string {
	switch n := terminal.Plural(jobs, "job"); {
	case c.Withdraw:
		return fmt.Sprintf("Withdraw the deletion notices for %s?", n)
	case notice == 0:
		return fmt.Sprintf("Delete the results of %s%s now? Nobody will be able to fetch them afterwards.", n, cli.SizeText(bytes))
	default:
		return fmt.Sprintf("Delete the results of %s%s in %s?", n, cli.SizeText(bytes), cli.KeepText(notice))
	}
}

// showResult prints what the command has done.
func (c *forgetCommand) showResult(a *app, s *session, jobs []protocol.JobView, notice, until task.Millis) error {
	switch n := terminal.Plural(len(jobs), "job"); {
	case len(jobs) == 0 && c.Withdraw:
		a.Say("None of these jobs has a deletion notice to withdraw.")
	case len(jobs) == 0:
		a.Say("Nothing to do: no matching finished job is retained beyond %s UTC.", terminal.DateText(until))
	case c.Withdraw:
		a.Say("Deletion notices from operators no longer apply to %s. The retention period (keep) in the job file or the policy still applies.", n)
	case notice > 0:
		a.Say("Gave notice for %s: the results will be deleted on %s UTC. Until then, you can undo this with --withdraw.", n, terminal.DateText(until))
		a.Say("The notice appears in the public log and on the jobs' pages, and publishers see it when they list or submit jobs.")
	default:
		return showForgotten(a, s, jobs)
	}
	return nil
}

// maxShownToForget is how many jobs are listed before the question.
const maxShownToForget = 20

func showToForget(a *app, jobs []protocol.JobView, bytes uint64) {
	var rows [][]string
	for _, j := range jobs[:min(len(jobs), maxShownToForget)] {
		size := "unknown"
		if j.Stored > 0 {
			size = quantity.BytesText(j.Stored)
		}
		rows = append(rows, []string{j.Job.String(), terminal.DateText(j.Finished), size, cli.KeptCell(j), j.Project, j.Name})
	}
	a.Table([]string{"JOB", "ENDED", "RESULTS", "KEPT", "PROJECT", "NAME"}, rows)
	if more := len(jobs) - maxShownToForget; more > 0 {
		a.Say("and %d more: %s in all%s", more, terminal.Plural(len(jobs), "job"), cli.SizeText(bytes))
	}
}

// showForgotten prints how many jobs were deleted immediately, and which jobs have to wait.
func showForgotten(a *app, s *session, jobs []protocol.JobView) error {
	gone := 0
	for _, j := range jobs {
		j, err := s.Job(a.Context, j.Job)
		switch {
		case err != nil:
			return err
		case j.Forgotten():
			gone++
		case j.Retention != nil:
			a.Say("Job %s will be forgotten %s.", j.Job, cli.NeededText(j))
		}
	}
	a.Say("Forgot %s. This is recorded in the public log.", terminal.Plural(gone, "job"))
	a.Say(cli.DeletionText)
	return nil
}
