package jobs

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/sheafgrid/sheaf/addons/commons"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/integrity/publiclog"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/referee"
	"github.com/sheafgrid/sheaf/task"
)

// VerifyCommand is sheaf verify.
type VerifyCommand struct {
	Dir         string      `arg:"" help:"Directory written by sheaf job fetch, or a file written by sheaf statement." placeholder:"DIR"`
	Root        task.Digest `help:"The result root, as shown on the job's page." placeholder:"DIGEST"`
	ReduceRoot  task.Digest `help:"The root of the reduction, as shown on the job's page." placeholder:"DIGEST"`
	Fingerprint task.Digest `help:"The fingerprint that sheaf job fetch printed. Unlike the roots, it also covers what was computed, and any corrections." placeholder:"DIGEST"`
	LogKey      string      `help:"The key of the cluster's public log, if you know it." aliases:"key" placeholder:"KEY"`
	recomputeFlags
}

// verifyResult is what --json prints.
type verifyResult struct {
	OK  bool       `json:"ok"`
	Job task.JobID `json:"job"`
	publisher.Report

	ResultRoot task.Digest       `json:"result_root,omitzero"`
	ReduceRoot task.Digest       `json:"reduce_root,omitzero"`
	RetryRoots []task.Digest     `json:"retry_roots,omitempty"`
	Chain      *verifiedChain    `json:"chain,omitempty"`
	Samples    []referee.Finding `json:"samples,omitempty"` // with --sample or --bound, one for each job
	Refuted    bool              `json:"refuted,omitempty"`

	sampled referee.Report
	local   bool // the results were computed without a cluster
}

// verifiedChain holds the extra fields for a chain. The counts in verifyResult then cover all of the chain's jobs.
type verifiedChain struct {
	State   string       `json:"state"`
	Jobs    int          `json:"jobs"`
	Marked  int          `json:"marked,omitempty"`  // jobs that used a result which was corrected later
	Outside []task.JobID `json:"outside,omitempty"` // jobs outside the directory whose results the chain read
}

func (v *verifiedChain) show(a *app) {
	a.Say("This is a chain of %s. Each job is consistent with the chain's definition and the preceding results.", terminal.Plural(v.Jobs, "job"))
	if !publisher.Done.Is(v.State) {
		a.Say("The chain was %s when this directory was written, so it has no root.", terminal.Printable(v.State))
	}
	if v.Marked > 0 {
		a.Say("%s", markedText(v.Marked))
	}
	for _, job := range v.Outside {
		a.Say("The chain also read the result of job %s, which was not checked here.", job)
	}
}

// verify checks the directory of a job or a chain. For a job, only the embedded Report is set.
func (c *VerifyCommand) verify(a *app) (*publisher.ChainReport, error) {
	options := publisher.VerifyOptions{ResultRoot: c.Root, ReduceRoot: c.ReduceRoot, Fingerprint: c.Fingerprint, LogKey: c.LogKey, OpenProof: openProof}
	status, erase := a.StatusLine()
	defer erase()
	var checked int64
	options.Progress = func(bytes int64) {
		checked += bytes
		status("Checking the files: %s", quantity.BytesText(checked))
	}
	if publisher.IsChainFolder(c.Dir) {
		return publisher.VerifyChain(a.Context, c.Dir, options)
	}
	report, err := publisher.Verify(a.Context, c.Dir, options)
	if report == nil {
		return nil, err
	}
	return &publisher.ChainReport{Report: *report}, err
}

func (c *VerifyCommand) verifyStatement(a *app) error {
	if !cmp.Or(c.Root, c.ReduceRoot, c.Fingerprint).IsZero() || c.wanted() {
		return terminal.Usagef("%s is a statement, which has no result root; leave out --root, --reduce-root, --fingerprint, --sample and --bound", c.Dir)
	}
	command := commons.VerifyStatementCommand{File: c.Dir, Key: c.LogKey}
	return command.Run(a)
}

func (c *VerifyCommand) Run(a *app) error {
	if err := c.check(); err != nil {
		return err
	}
	if commons.IsStatement(a.Context, c.Dir) {
		return c.verifyStatement(a)
	}
	if fsutil.Exists(c.Dir) && !fsutil.IsDir(c.Dir) {
		return fmt.Errorf("%s is neither a results directory nor a statement; specify a directory written by sheaf job fetch, or a file written by sheaf statement", c.Dir)
	}
	report, err := c.verify(a)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s: %w; specify a directory downloaded with: sheaf job fetch ID --out DIR --server URL", c.Dir, err)
	}
	if err != nil && !errors.Is(err, publisher.ErrNotVerified) {
		return fmt.Errorf("%s: %w", c.Dir, err)
	}
	r := verifyResult{OK: err == nil, Report: report.Report, Refuted: report.Statement.Is(protocol.SampleRefuted), RetryRoots: publisher.RetryRoots(c.Dir)}
	var cluster task.ClusterID
	if m := report.Manifest; m != nil {
		r.Job, r.ResultRoot, r.ReduceRoot, cluster = m.Job, m.ResultRoot, m.ReduceRoot, m.Cluster
	}
	if m := report.Chain; m != nil {
		r.Job, r.ResultRoot, cluster = m.Chain, m.ResultRoot, m.Cluster
		r.Chain = &verifiedChain{State: m.State, Jobs: report.Jobs, Marked: report.Marked, Outside: report.Outside}
	}
	r.local = cluster.IsZero()
	c.show(a, r)
	r.OK = r.OK && !r.Refuted
	if r.OK && c.wanted() {
		if r.sampled, err = c.recompute(a, cluster, c.Dir, &report.Report); err != nil {
			return err
		}
		r.OK, r.Samples = r.sampled.Checked(), r.sampled.Findings
	}
	a.Print(r)
	return c.conclude(a, r)
}

// conclude says what is known about the correctness of the results, and returns the exit code.
func (c *VerifyCommand) conclude(a *app, r verifyResult) error {
	switch wrong := r.sampled.Err(); {
	case errors.Is(wrong, publisher.ErrWrongResults):
		a.Say("WRONG  %s.", wrong)
		return terminal.Told(terminal.ExitInvalid)
	case len(r.Samples) > 0:
		a.Say("%s", r.sampled)
		if !r.OK && strings.Contains(r.sampled.Why, referee.ErrMissing.Error()) {
			a.Say("Ask the author for the job's files, and add --from JOBFILE.")
		}
		if !r.OK {
			return terminal.Told(terminal.ExitFailed)
		}
	case !r.OK:
		return terminal.Told(terminal.ExitInvalid)
	case !r.local && r.Released > 0:
		a.Say("This shows that the files are intact, not that the results are right. To recompute some of them, add --sample N or --bound RATE.")
	}
	return nil
}

// showOrigin says how far the results of an intact directory are tied to their job, and what its author claims.
func (c *VerifyCommand) showOrigin(a *app, r verifyResult) {
	a.Say("Fingerprint:  %s", r.Fingerprint)
	switch {
	case !c.Fingerprint.IsZero():
		a.Say("The fingerprint matches, so this is the same job, with the same specification and results.")
	case r.local:
		a.Say("To be sure that nobody replaced the whole directory, compare the root with the one that sheaf job run printed.")
	case r.Unbound:
		a.Say("This directory cannot show that its specification belongs to the job's ID, and the root covers only the results. Check in manifest.json what was computed, or ask the author for the --fingerprint.")
	default:
		a.Say("The specification belongs to the job's ID. To be sure that nobody replaced the whole directory, compare the ID and the root with those on the job's page.")
	}
	if r.Committed > 0 {
		a.Say("The results match the commitment from %s UTC in the public log with the key %s.", terminal.DateText(r.Committed), terminal.Printable(r.Manifest.CommitmentKey))
	} else if r.Private {
		a.Say("The job is or was private, but this directory has no proof of its commitment in the public log. Fetch the finished job again to get one.")
	}
	if r.Errata > 0 {
		a.Say("%s turned out to be wrong after becoming final; see errata.ndjson. The result root covers the wrong originals, NOT the corrections. Only the fingerprint covers those.", terminal.Plural(r.Errata, "result"))
	}
	showMissingInputs(a, r.MissingInputs)
	a.Say("According to the directory's author, the results are %s.", r.Statement)
}

func showRetryRoots(say func(string, ...any), roots []task.Digest) {
	for k, root := range roots {
		say("Retry root:   %s, for the tasks that were repeated (%s)", root, publisher.RetryDir("", k+1))
	}
}

func showSites(a *app, r verifyResult) {
	a.Say("The job allowed a trusted site's machines to confirm each other, in place of a second account.")
	for _, site := range r.Sites {
		a.Say("%s", site)
	}
	if r.TakenOver > 0 {
		a.Say("Reused results may also have been confirmed within a site; see the jobs that computed them.")
	} else if len(r.Sites) == 0 {
		a.Say("No final result here relies on that.")
	}
}

// openProof reads a proof of an entry of a public log.
func openProof(proof []byte, logKey string) ([]byte, error) {
	p, err := publiclog.OpenProof(proof, logKey)
	if err != nil {
		return nil, err
	}
	return p.Entry, nil
}

func (c *VerifyCommand) show(a *app, r verifyResult) {
	remedy, why := "after the download. Fetch it again", cli.ShowText(r.Job, "URL")
	if r.local {
		remedy, why = "after the run. Run the job again with a new --out directory", "sheaf job table "+terminal.ShellWord(c.Dir)
	}
	for _, p := range r.Problems {
		a.Say("WRONG  %s", p)
	}
	if r.More > 0 {
		a.Say("WRONG  and %s more", terminal.Plural(r.More, "problem"))
	}
	if !r.OK {
		a.Say("NOT verified: %s is incomplete, or was changed %s, or ask where it came from.", c.Dir, remedy)
		return
	}
	switch {
	case r.Refuted:
		a.Say("NOT verified: the files of job %s are intact, but some of its results are known to be wrong.", r.Job)
	case r.Released == 0 && r.Provisional > 0:
		a.Say("No task of job %s was final when you fetched it.", r.Job)
	case r.Released == 0:
		a.Say("There are no results here: no task of job %s was final when you fetched it.", r.Job)
	case r.Files == 0:
		a.Say("There are no outputs here, only %s belonging to job %s.", terminal.Plural(r.Released, "result"), r.Job)
	default:
		a.Say("Verified: all %s of job %s belong to it, and so do %s (%s).", terminal.Plural(r.Released, "result"), r.Job, outputsText(r.Files, r.Reduced), quantity.BytesText(r.Bytes))
	}
	if r.Chain != nil {
		r.Chain.show(a)
	}
	showShortfall(a, r.Counts, why)
	if r.Provisional > 0 {
		a.Say("Not final: %s in provisional.ndjson. The files are unchanged since they were fetched, but no result root covers them.", terminal.Plural(r.Provisional, "result"))
	}
	if r.TakenOver > 0 {
		a.Say("Reused: %s, computed and checked in the earlier jobs listed in results-0.ndjson.", terminal.Plural(r.TakenOver, "result"))
	}
	if r.TrustedSites && !r.local {
		showSites(a, r)
	}
	if r.Lots > 0 {
		a.Say("A random draw selected results for spot checks. Replayed the draw for %s: every selected result was confirmed by other volunteers (%d confirmed in total), which means little if they colluded.", terminal.Plural(r.Lots, "result"), r.Checked)
		if settled := r.Released - min(r.Released, r.Failed+r.Lots+r.Waiting+r.TakenOver); settled > 0 {
			a.Say("Volunteers disagreed on approximately %s. A referee or additional volunteers decided the outcome.", terminal.Plural(settled, "result"))
		}
	}
	if r.Waiting > 0 {
		a.Say("The spot-check draw for %s can be verified once the lottery key is published, usually soon after the job ends. Fetch the job again then.", terminal.Plural(r.Waiting, "result"))
	}
	if !r.ResultRoot.IsZero() {
		a.Say("Result root:  %s", r.ResultRoot)
	}
	showRetryRoots(a.Say, r.RetryRoots)
	if !r.ReduceRoot.IsZero() {
		a.Say("Reduce root:  %s", r.ReduceRoot)
	}
	c.showOrigin(a, r)
}
