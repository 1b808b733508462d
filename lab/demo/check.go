package demo

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/lab/processes"
	"github.com/sheafgrid/sheaf/protocol"
)

// check finds out whether everything held.
func (d *demo) check(ctx context.Context) error {
	d.screen.event("The job has ended; fetching and checking its results")
	results := filepath.Join(d.Dir, "results")
	if _, err := d.Command(ctx, "job", "fetch", d.result.Job.String(), "--out", results, "--server", strings.Join(d.URLs(), ","), "--json"); err != nil {
		return err
	}
	var job protocol.JobView
	if err := d.Any(protocol.JobPath(d.result.Job), &job); err != nil {
		return err
	}
	d.result.Root = job.ResultRoot
	if job.State != "done" || job.Levels[0].Failed > 0 {
		d.problem("the job ended in state %s with %d failed tasks", job.State, job.Levels[0].Failed)
	}
	if job.Sample != nil {
		d.result.Sample = *job.Sample
	}
	if p := job.Progress; p != nil {
		d.result.Attempts, d.result.WrongReturned = p.Attempts, p.Wrong
	}
	_, err := d.Command(ctx, "verify", results, "--root", job.ResultRoot.String(), "--json")
	d.result.Verified = err == nil
	if err != nil {
		d.problem("%v", err)
	}
	if err := d.ranking(filepath.Join(results, "reduced", "stdout")); err != nil {
		d.problem("reading the ranking: %v", err)
	}
	if err := d.liars(); err != nil {
		return err
	}
	if err := d.reports(job); err != nil {
		return err
	}
	if err := d.recompute(ctx, job); err != nil {
		return err
	}
	d.expectations()
	if err := d.replicas(ctx); err != nil {
		return err
	}
	d.result.Seconds = time.Since(d.began).Round(100 * time.Millisecond).Seconds()
	d.result.OK = len(d.result.Problems) == 0
	return nil
}

func (d *demo) problem(format string, args ...any) {
	d.result.Problems = append(d.result.Problems, fmt.Sprintf(format, args...))
}

// ranking reads the five best settings of the reduced output.
func (d *demo) ranking(path string) error {
	b, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	lines := strings.Split(strings.TrimSpace(string(b)), "\n")
	columns := strings.Split(lines[0], ",")
	accuracy := slices.Index(columns, "test_accuracy")
	if accuracy < 0 || len(lines) < 6 {
		return fmt.Errorf("%q is not a ranking", lines[0])
	}
	d.result.Best = lines[1:6]
	d.result.BestAccuracy, err = strconv.ParseFloat(strings.Split(lines[1], ",")[accuracy], 64)
	return err
}

// liars are the hosts that the cluster found to have returned wrong results.
func (d *demo) liars() error {
	hosts, err := d.Hosts()
	if err != nil {
		return err
	}
	d.result.LiarsCaught = []string{}
	for _, h := range hosts {
		if h.Wrong > 0 {
			d.result.LiarsCaught = append(d.result.LiarsCaught, h.Name)
		}
	}
	return nil
}

// reports compares what each volunteer was told was accepted with what the
// cluster has, and counts what was credited.
func (d *demo) reports(job protocol.JobView) error {
	lost, twice, err := d.Audit(job)
	d.result.ReportsLost, d.result.CreditedTwice = len(lost), len(twice)
	for _, p := range append(lost, twice...) {
		d.problem("%s", p)
	}
	return err
}

// recompute runs every task here, and compares: whatever the volunteers said, this is
// the truth.
func (d *demo) recompute(ctx context.Context, job protocol.JobView) error {
	d.screen.event("Recomputing all %d tasks locally to verify the results", job.Levels[0].Tasks)
	wrong, err := d.Cluster.Recompute(ctx, filepath.Join(d.Dir, "examples", "digits"), job)
	d.result.WrongAccepted = len(wrong)
	for _, i := range wrong {
		d.problem("the accepted result of task %d is wrong", i)
	}
	return err
}

// expectations names what should have happened and did not.
func (d *demo) expectations() {
	r := &d.result
	if r.WrongReturned == 0 {
		d.problem("the liar never returned a wrong result")
	}
	if !slices.Equal(r.LiarsCaught, []string{demoLiar}) {
		d.problem("caught as liars: %q, expected only %s", r.LiarsCaught, demoLiar)
	}
	if r.Sample.State != protocol.SampleCertified {
		d.problem("the job is %s", r.Sample)
	}
	if r.BestAccuracy <= 0.95 {
		d.problem("the best accuracy is %.4f, but real training exceeds 0.95", r.BestAccuracy)
	}
}

// replicas stops the volunteers and compares the coordinators' states.
func (d *demo) replicas(ctx context.Context) error {
	for _, p := range d.Clients {
		if p.Running() {
			processes.Interrupt(p.Cmd.Process)
		}
	}
	for _, p := range d.Clients {
		select {
		case <-p.Done:
		case <-time.After(5 * time.Second):
			p.Kill()
		}
	}
	equal, _, err := d.SameState(ctx)
	d.result.StatesEqual = equal
	if !equal {
		d.problem("the coordinators' states differ")
	}
	return err
}

// report tells a person how it ended.
func (d *demo) report() {
	r := &d.result
	d.Say("")
	d.Say("The best five of %d networks (hidden units, learning rate, decay, seed, training accuracy, test accuracy, loss):", r.Tasks)
	for _, line := range r.Best {
		d.Say("    %s", line)
	}
	d.Say("")
	d.Say("  attempts made               %d", r.Attempts)
	d.Say("  wrong results caught        %d, accepted %d (every task was recomputed locally)", r.WrongReturned, r.WrongAccepted)
	d.Say("  the publisher's sample      %s", r.Sample)
	d.Say("  liars caught                %s", strings.Join(r.LiarsCaught, ", "))
	d.Say("  volunteer lost              %s", r.VolunteerLost)
	d.Say("  leader killed               %s; the cluster had no leader for %s", r.LeaderKilled, quantity.DurationText(time.Duration(r.LeaderlessMS)*time.Millisecond))
	d.Say("  accepted reports lost       %d", r.ReportsLost)
	d.Say("  tasks credited twice        %d", r.CreditedTwice)
	d.Say("  coordinators' states        %s", map[bool]string{true: "equal", false: "DIFFERENT"}[r.StatesEqual])
	d.Say("  sheaf verify                %s", map[bool]string{true: "every output matches the result root", false: "FAILED"}[r.Verified])
	d.Say("  result root                 %s", r.Root)
	d.Say("  time                        %s", quantity.DurationText(time.Duration(r.Seconds*float64(time.Second))))
	for _, p := range r.Problems {
		d.Say("PROBLEM: %s", p)
	}
	if r.OK {
		d.Say("")
		d.Say("All checks passed.")
	}
}
