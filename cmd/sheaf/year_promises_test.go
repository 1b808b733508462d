package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/commons/verify"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

func (y *year) checkPromises() {
	y.volunteersWentOn()
	y.rootsAreRight()
	y.firstFolderVerifies()
	y.reportsAreKept()
	y.bannedGotNoWork()
	y.keyIsRefused()
	y.logContinues()
	y.promise(slices.IsSorted(y.times), "Cluster time never went back: %d readings", len(y.times))
	for _, p := range y.Clients { // the rest needs a state that stands still
		interruptAndWait(p)
	}
	y.ledgerBalances()
	y.replicasAreSound()
}

func (y *year) promise(held bool, format string, args ...any) {
	verdict := "held"
	if !held {
		verdict = "BROKEN"
		y.t.Fail()
	}
	fmt.Fprintf(y.t.Output(), "%-10s %s.\n", verdict, fmt.Sprintf(format, args...))
}

// attemptsOf counts what a volunteer's machine was given of some jobs, and how much of that was valid.
func (y *year) attemptsOf(name string, jobs []*yearJob) (all, valid int) {
	for _, j := range jobs {
		var page protocol.AttemptPage
		y.must(y.Any(protocol.AttemptsPath(j.id, 0, 0, protocol.MaxPage), &page))
		if !page.Done || len(page.Attempts) == 0 {
			y.t.Fatalf("the attempts of %s are not on one page: %+v", j.file, page)
		}
		for _, a := range page.Attempts {
			if a.HostName != name {
				continue
			}
			if all++; a.State == "valid" {
				valid++
			}
		}
	}
	return all, valid
}

func (y *year) volunteersWentOn() {
	went := 0
	for _, name := range honestVolunteers {
		if _, valid := y.attemptsOf(name, y.jobs[len(y.jobs)-1:]); valid > 0 {
			went++
		}
	}
	y.promise(went == len(honestVolunteers), "Volunteers that went on by themselves after the restore: %d of %d", went, len(honestVolunteers))
}

func (y *year) localRoot(j *yearJob) task.Digest {
	var local struct {
		Root task.Digest `json:"result_root"`
	}
	y.ask(&local, "job", "run", j.file)
	return local.Root
}

func (y *year) rootsAreRight() {
	right := 0
	for _, j := range y.jobs {
		if v := y.view(j); v.State == "done" && !v.ResultRoot.IsZero() && v.ResultRoot == y.localRoot(j) {
			right++
		}
	}
	y.promise(right == len(y.jobs), "Acknowledged jobs with the root that a local run gives: %d of %d", right, len(y.jobs))
}

func (y *year) firstFolderVerifies() {
	first := y.jobs[0]
	_, err := y.Command(y.t.Context(), "job", "fetch", first.id.String(), "--out", "again", "--account", scientistKey)
	y.promise(err != nil && strings.Contains(err.Error(), "was forgotten on"), "January's job stays forgotten, and who fetches it is told so")
	_, err = y.Command(y.t.Context(), "verify", "january", "--root", y.view(first).ResultRoot.String())
	y.promise(err == nil, "The folder that was fetched before verifies against the cluster's root%s", failure(err))
}

func failure(err error) string {
	if err == nil {
		return ""
	}
	return ": " + err.Error()
}

// audit compares what volunteers were told of a job with what the cluster has.
func (y *year) audit(j *yearJob) {
	lost, twice, err := y.Audit(y.view(j))
	y.must(err)
	if y.twice = append(y.twice, twice...); !j.restored {
		y.lost = append(y.lost, lost...)
	}
}

func (y *year) reportsAreKept() {
	for _, j := range y.jobs {
		if !j.forgotten {
			y.audit(j)
		}
	}
	for _, problem := range slices.Concat(y.lost, y.twice) {
		y.t.Log(problem)
	}
	y.promise(len(y.lost) == 0, "Accepted reports that are lost, but for those of the job that ran during the backup: %d", len(y.lost))
	y.promise(len(y.twice) == 0, "Tasks that were credited twice: %d", len(y.twice))
}

func (y *year) bannedGotNoWork() {
	later := y.jobs[y.beforeBan:]
	for _, p := range y.Clients {
		if p.Name == lyingVolunteer || p.Name == stolenMachine {
			got, _ := y.attemptsOf(p.Name, later)
			y.promise(got == 0 && p.Running(), "Tasks that %s got of the %d jobs after its ban: %d", p.Name, len(later), got)
		}
	}
}

func (y *year) keyIsRefused() {
	_, err := y.Command(y.t.Context(), "operator", "unban", "machine:"+lyingVolunteer, "--account", moderatorKey)
	y.promise(err != nil && strings.Contains(err.Error(), "only the cluster's operator"), "The key that was taken back cannot lift the ban")
}

func (y *year) logContinues() {
	var whole, since verify.Report
	y.ask(&whole, "log", "verify")
	y.ask(&since, "log", "verify", "--since", "january.checkpoint", "--since-key", y.firstLog.Key)
	y.promise(whole.OK && since.OK && y.firstLog.Size > 0 && whole.Size > y.firstLog.Size,
		"The public log verifies, and its %d entries continue January's %d", whole.Size, y.firstLog.Size)
}

func (y *year) ledgerBalances() {
	var overview protocol.OverviewView
	y.must(y.Any(protocol.PathOverview, &overview))
	earned := int64(0)
	for _, h := range y.hosts(adminKey) {
		earned += h.Credit
	}
	y.promise(earned > 0 && earned == overview.Credit, "The ledger sums to zero: volunteers earned %d, projects spent %d", earned, overview.Credit)
}

// replicasAreSound compares the states, and has fsck check each one's invariants and files.
func (y *year) replicasAreSound() {
	equal, digest, err := y.SameState(y.t.Context())
	y.must(err)
	y.promise(equal, "The %d coordinators have the same state: %s", len(y.Coordinators), digest.Short())
	y.Stop()
	for _, p := range y.Coordinators {
		_, err := y.Command(y.t.Context(), "operator", "fsck", p.Name)
		y.promise(err == nil, "fsck finds the folder of %s whole%s", p.Name, failure(err))
	}
}
