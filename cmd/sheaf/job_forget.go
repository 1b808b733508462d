package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/sheafgrid/sheaf/internal/identity"
	"github.com/sheafgrid/sheaf/internal/quantity"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

type jobForgetCommand struct {
	Job jobName `arg:"" help:"The job's id or name."`
	Yes bool    `help:"Do not ask."`
	serverFlags
}

// roomText says when what is forgotten leaves the disks.
const roomText = "The coordinators delete the files now. Those that came in the last 24 hours take a day, and those in a bucket two."

func (c *jobForgetCommand) Run(a *app) error {
	s, err := c.reader(a)
	if err != nil {
		return err
	}
	j, err := s.ownEnded(a, c.Job)
	if err != nil {
		return err
	}
	already := j.Forgotten()
	if !already {
		if j, err = c.forget(a, s, j); err != nil {
			return err
		}
	}
	r := j.Retention
	a.Print(map[string]any{"job": j.Job, "forgotten": j.Forgotten(), "was_forgotten": already, "retention": r})
	switch {
	case already:
		a.Say("Job %s was forgotten already on %s UTC, %s.", j.Job, dateText(r.Forgotten), terminal.Printable(r.Why()))
	case j.Forgotten():
		a.Say("Forgot job %s. The public log says so.", j.Job)
		a.Say(roomText)
	default:
		a.Say("Job %s will be forgotten %s.", j.Job, neededText(j))
	}
	return nil
}

// ownEnded finds a job of one's own that can be forgotten. It does not choose among several that are kept.
func (s *session) ownEnded(a *app, name jobName) (j protocol.JobView, err error) {
	jobs, err := s.named(a, name)
	if err != nil {
		return j, err
	}
	switch kept := slices.DeleteFunc(slices.Clone(jobs), protocol.JobView.Forgotten); {
	case !s.published(jobs[0]):
		return j, fmt.Errorf("job %s belongs to another account; give its publisher's key with --account. Operators use: sheaf operator forget", jobs[0].Job)
	case len(kept) > 1:
		return j, name.ambiguous("several jobs", kept)
	case len(kept) == 1:
		jobs = kept
	}
	if j, err = s.job(a.Context, jobs[0].Job); err != nil || j.Forgotten() {
		return j, err
	}
	return j, forgettable(j, "sheaf job cancel")
}

// keptJob is job for whoever wants its results.
func (s *session) keptJob(ctx context.Context, id task.JobID) (protocol.JobView, error) {
	j, err := s.job(ctx, id)
	if err != nil {
		return j, err
	}
	return j, j.CheckKept()
}

// keepOf is for how long after its end a job is kept that has a Retention.
func keepOf(j protocol.JobView) task.Millis {
	return cmp.Or(j.Retention.Keep, j.Retention.Until-j.Finished)
}

// forgettable refuses, before anybody is asked, what the cluster would.
func forgettable(j protocol.JobView, cancel string) error {
	switch {
	case j.PartOf != nil:
		return fmt.Errorf("job %s is part of the chain %s; forget that one", j.Job, j.PartOf.Chain)
	case j.State == "running":
		return fmt.Errorf("job %s is still running; cancel it first, with: %s %s", j.Job, cancel, j.Job)
	}
	return nil
}

// forget shows what goes, asks, and returns what has become of the job.
func (c *jobForgetCommand) forget(a *app, s *session, j protocol.JobView) (protocol.JobView, error) {
	a.Say("Job %s  %s, ended %s UTC", j.Job, terminal.Printable(j.Name), dateText(j.Finished))
	a.Item("goes", "its results and their evidence%s, for everybody and for good; its inputs and programs, unless other jobs have them", sizeText(j.Stored))
	a.Item("stays", "its name, arguments, roots and bill, and its entries in the public log: a folder that was fetched earlier can still be verified")
	if err := agree(a, c.Yes, "Forget it?"); err != nil {
		return j, err
	}
	if _, err := s.operate(a, protocol.PurposeForget, protocol.Forget{Job: j.Job}); err != nil {
		return j, err
	}
	return s.job(a.Context, j.Job)
}

func sizeText(bytes uint64) string {
	if bytes == 0 {
		return ""
	}
	return " (" + quantity.BytesText(bytes) + ")"
}

// agree asks before results are deleted. Where nobody can answer, it takes --yes.
func agree(a *app, yes bool, question string) error {
	if yes {
		return nil
	}
	if !canAsk(a) {
		return terminal.Usagef("nothing was changed; add --yes to go on")
	}
	return ask(a, question, errors.New("nothing was changed"))
}

// neededText says what a job waits for whose time is over.
func neededText(j protocol.JobView) string {
	switch by := j.Retention.NeededBy; {
	case by.IsZero():
		return "in a moment"
	case by == j.Job:
		return "once the volunteers have checked its results for errata"
	default:
		return fmt.Sprintf("once job %s no longer needs its results", by)
	}
}

// showRetention says how long the results of a job are kept.
func showRetention(a *app, j protocol.JobView) {
	r := j.Retention
	switch {
	case r == nil && (j.PartOf != nil || j.State == "running"):
	case r == nil:
		a.Say("  kept         for good%s", sizeText(j.Stored))
	case r.Forgotten != 0:
		a.Say("  forgotten    on %s UTC, %s; its results are deleted", dateText(r.Forgotten), terminal.Printable(r.Why()))
	case !r.NeededBy.IsZero():
		a.Say("  kept         it will be forgotten %s, %s", neededText(j), terminal.Printable(r.Why()))
	case r.Until != 0:
		a.Say("  kept         until %s UTC%s, %s", dateText(r.Until), sizeText(j.Stored), terminal.Printable(r.Why()))
	default:
		a.Say("  kept         for %s after its end, %s", keepText(r.Keep), r.Why())
	}
}

// keptCell is the same for a list.
func keptCell(j protocol.JobView) string {
	switch r := j.Retention; {
	case r == nil:
		return "for good"
	case r.Forgotten != 0:
		return "forgotten"
	case r.Until != 0:
		return "until " + time.UnixMilli(int64(r.Until)).UTC().Format(time.DateOnly)
	default:
		return "for " + keepText(r.Keep)
	}
}

func keepText(keep task.Millis) string {
	const year = 365 * charter.Day
	if keep >= year && keep%year == 0 {
		return terminal.Plural(int64(keep/year), "year")
	}
	return millisText(uint64(keep))
}

// tellKept says of a new job how long its results will be kept, unless that is for good. It is a remark beside the
// submission, and no reason to fail.
func (s *session) tellKept(a *app, id task.JobID) {
	j, err := s.job(a.Context, id)
	if r := j.Retention; err == nil && r != nil && r.Forgotten == 0 {
		a.Say("Its results are kept for %s after its end, %s.", keepText(keepOf(j)), r.Why())
	}
	s.warnOfLosses(a)
}

// warnAhead is how long before the policy takes a job's results its publisher is warned.
const warnAhead task.Millis = 30 * charter.Day

// warnOfLosses tells a publisher of results that an operator or the policy is about to take. It is a remark, too.
func (s *session) warnOfLosses(a *app) {
	if s.Key == nil || a.JSON {
		return
	}
	cluster, err := s.Remote.Cluster(a.Context)
	if err != nil || cluster.Version < 2 {
		return
	}
	jobs, _ := s.kept(a.Context, url.Values{"publisher": {protocol.PublicKey(s.Key).String()}, "goes_before": {fmt.Sprint(int64(cluster.Time + warnAhead))}})
	jobs = slices.DeleteFunc(jobs, func(j protocol.JobView) bool {
		return j.Retention.Cause != protocol.ForgetOperator && j.Retention.Cause != protocol.ForgetPolicy
	})
	if len(jobs) == 0 {
		return
	}
	slices.SortStableFunc(jobs, func(j, k protocol.JobView) int { return cmp.Compare(j.Retention.Until, k.Retention.Until) })
	fmt.Fprintf(a.Stderr, "The results of %s of yours will be deleted soon. Fetch what you need, with sheaf job fetch:\n", terminal.Plural(len(jobs), "job"))
	for _, j := range jobs[:min(len(jobs), maxNamesakes)] {
		fmt.Fprintf(a.Stderr, "  %s  on %s UTC, %s\n", j.Job, dateText(j.Retention.Until), terminal.Printable(j.Retention.Why()))
	}
	if len(jobs) > maxNamesakes {
		fmt.Fprintf(a.Stderr, "  and %d later ones\n", len(jobs)-maxNamesakes)
	}
}

// kept reads the jobs and chains that have ended and are not forgotten.
func (s *session) kept(ctx context.Context, filter url.Values) (jobs []protocol.JobView, err error) {
	for page := (protocol.KeptPage{}); !page.Done; {
		filter.Set("from", strconv.Itoa(page.Next))
		if page, err = get[protocol.KeptPage](ctx, s, protocol.PathKept+"?"+filter.Encode()); err != nil {
			return nil, err
		}
		jobs = append(jobs, page.Jobs...)
	}
	return jobs, nil
}

// noticeText is an entry of the public log in words.
func noticeText(n *protocol.AnnouncedNotice) string {
	if n.From == 0 {
		return fmt.Sprintf("the notice for job %s is taken back by the operator %s", n.Job, identity.Name(n.By))
	}
	return fmt.Sprintf("job %s is to be forgotten on %s, says the operator %s", n.Job, dateText(n.From), identity.Name(n.By))
}

// forgetText is one, too.
func forgetText(f *protocol.AnnouncedForget) string {
	if !f.Chain.IsZero() {
		return fmt.Sprintf("job %s is forgotten with its chain %s", f.Job, f.Chain)
	}
	why := protocol.Retention{Cause: f.Cause, Operator: identity.Name(f.By)}
	return fmt.Sprintf("job %s is forgotten, %s", f.Job, why.Why())
}
