package state

import (
	"cmp"
	"math/bits"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// When a job is submitted, what holds for it until its end is announced, and once it has ended, what it cost. Whoever
// reads both can reckon the bill again.

// Terms are what holds for a job, whatever the policy becomes, and what came of it.
type Terms struct {
	Policy uint32           `msgpack:"v"` // its version
	Prices charter.Prices   `msgpack:"p"`
	Class  charter.Class    `msgpack:"c"`
	Due    task.Millis      `msgpack:"d"` // when it is to be done; 0: no time was agreed on
	Wait   charter.Forecast `msgpack:"w"` // for its first result
	First  task.Millis      `msgpack:"f"` // when that came; 0: it has not
	Begun  task.Millis      `msgpack:"b"` // when its first task was handed out
	Known  bool             `msgpack:"k"` // how long it waited is counted, which everybody can see
	Checks uint64           `msgpack:"e"` // credit earned with its programs that check or compare results
}

// MaxWithin is the longest time that can be agreed on for a job.
const MaxWithin task.Millis = 366 * charter.Day

// agree announces the terms of a new job, and returns them.
func (s *Shares) agree(j *Job, spec *task.JobSpec, c *SubmitJob) Terms {
	terms := Terms{
		Policy: s.cluster.Policy.Version, Prices: s.cluster.Policy.Prices, Class: s.ClassOf(j.Project),
		Wait: charter.Forecast{Half: c.Half, Most: c.Most},
	}
	if c.Within > 0 {
		terms.Due = s.cluster.Now + c.Within
	}
	if spec.Private == nil { // the log must have the programs before the agreement that names them
		s.registry.makePublic(j.Map, j.Reduce, j.Examiner)
	}
	counted := protocol.Counted(spec)
	where := cmp.Or(spec.Regions, &task.Regions{})
	s.log.add(&protocol.AnnouncedAgreement{
		Job: j.ID, Project: s.registry.projects.At(j.Project).Name, Class: terms.Class, Programs: s.work.programsOf(j, spec), Policy: terms.Policy, Prices: terms.Prices,
		Tasks: spec.Count(0), Memory: counted.Memory, Inputs: counted.Inputs, Reads: counted.Reads,
		Replicate: spec.Check.Replicate, Bound: spec.Check.Bound, Require: where.Require, Prefer: where.Prefer, Due: terms.Due, Wait: terms.Wait,
		TrustedSites: spec.Check.TrustedSites,
	})
	return terms
}

// waited counts how long the first result of a job was waited for, once some of it is final or it has ended: before,
// nobody may see whether somebody has returned one (T3).
func (s *jobTable) waited(number task.JobNumber) {
	if j := s.jobs.At(number); j.Terms.First == 0 || j.Terms.Known {
		return
	}
	j := s.jobs.Edit(number)
	j.Terms.Known = true
	s.cluster.Waits[j.Terms.Class].Add(uint64(j.Terms.First-j.Submitted), j.Terms.Wait)
}

// bill announces what a job that has ended cost, and whether it was done in time.
func (s *Shares) bill(number task.JobNumber) {
	j := s.work.jobs.At(number)
	if j.Of != 0 { // it belongs to another one, which pays for it
		return
	}
	s.work.waited(number)
	counted := s.Counted(number)
	a := protocol.AnnouncedBill{
		Job: j.ID, Cancelled: j.State == JobCancelled, Counted: counted, Checks: j.Terms.Checks, Bill: j.Terms.Prices.Bill(counted), Late: j.late(), Electricity: s.Electricity(number),
	}
	if j.Terms.First != 0 {
		a.Wait = max(1, j.Terms.First-j.Submitted)
	}
	s.log.add(&a)
	s.cluster.Promises.count(j)
	if j.State == JobDone && j.Terms.First != 0 { // count how long it ran after its first result, against the forecast
		runs := s.RunsOf(counted.Credit)
		runs.Add(uint64(j.Finished-j.Terms.First), runs.Forecast(nil))
	}
}

// Counted is what the bill of a job goes by; of one that runs, so far and without its time.
func (s *Shares) Counted(number task.JobNumber) charter.Job {
	j, counted := s.work.jobs.At(number), protocol.Counted(s.work.specs[number])
	counted.Credit, counted.Tasks, counted.Millis = uint64(j.Credit)+j.Terms.Checks, j.Attempts-j.Excused, uint64(max(0, j.Finished-j.Submitted))
	return counted
}

// late reports whether a job that has ended did so after it was due.
func (j *Job) late() bool { return j.Terms.Due != 0 && j.Finished > j.Terms.Due }

// Promises are counted since the cluster began (protocol.Promises).
type Promises struct {
	Ended uint64 `msgpack:"e"`
	Due   uint64 `msgpack:"d"`
	Late  uint64 `msgpack:"l"`
}

func (p *Promises) count(j *Job) {
	p.Ended++
	if j.Terms.Due != 0 {
		p.Due++
	}
	if j.late() {
		p.Late++
	}
}

// Promises is how many agreements there were, and how many were kept.
func (s *Shares) Promises() protocol.Promises {
	p := protocol.Promises{Ended: s.cluster.Promises.Ended, Due: s.cluster.Promises.Due, Late: s.cluster.Promises.Late}
	for i := range s.cluster.Waits {
		p.Forecasts += s.cluster.Waits[i].Given
		p.Held += s.cluster.Waits[i].Held
	}
	return p
}

// Forecast is how long a job of a class would wait for its first result if it were submitted now. Of a job that was
// begun it is not said whether a result came since (T3): it waited until then at least.
func (s *Shares) Forecast(class charter.Class, now task.Millis) charter.Forecast {
	var going []uint64
	for _, n := range s.work.active {
		j := s.work.jobs.At(n)
		if j.Terms.Class != class || j.Terms.Known || j.Of != 0 {
			continue
		}
		until := cmp.Or(j.Terms.Begun, now)
		going = append(going, uint64(max(0, until-j.Submitted)))
	}
	return s.cluster.Waits[class].Forecast(going)
}

// terms: each job that has ended has its bill, and each wait for a first result that was forecast was held against
// that.
func (c *checker) terms() {
	s := c.s
	totals := s.Archive.Totals()
	want, given := totals.Promises, totals.Forecasts
	for i, j := range s.Work.jobs.From(1) {
		if j.Of != 0 {
			continue
		}
		c.expect((j.Returned > 0) == (j.Terms.First != 0), "job %d has %d results, which contradicts its first-result time of %d", i, j.Returned, j.Terms.First)
	}
	got := s.Shares.Promises()
	c.expect(s.cluster.Promises == want, "mismatch in the counters of service agreements: got %+v, expected %+v", s.cluster.Promises, want)
	c.expect(got.Forecasts == given && got.Held <= given, "inconsistent forecast counters: %d evaluated, %d met, %d issued", got.Forecasts, got.Held, given)
}

// runSizes is how many sizes of jobs are told apart by how long they run: each is up to 16 times as large as the one
// before.
const runSizes = 12

// runSize files a job by what it costs in credits.
func runSize(credit uint64) int { return min(bits.Len64(credit)/4, runSizes-1) }

// RunsOf is what is known of how long jobs run after their first result with which volunteers earn about so much
// credit.
func (s *Shares) RunsOf(credit uint64) *charter.Waits { return &s.cluster.Runs[runSize(credit)] }

// WaitsOf is what is known of the waits of a class.
func (s *Shares) WaitsOf(class charter.Class) *charter.Waits { return &s.cluster.Waits[class] }

// ShareOf is about which part of the fleet, in ‰, an account would get for a project of a class, beside the others that
// have work waiting now.
func (s *Shares) ShareOf(class charter.Class, account task.AccountID) uint16 {
	var others [charter.Classes]uint32
	seen := map[task.AccountID]bool{account: true}
	for _, n := range s.work.active {
		j := s.work.jobs.At(n)
		if s.waitsIn[n] != 0 && !seen[j.Account] {
			seen[j.Account] = true
			others[s.ClassOf(j.Project)]++
		}
	}
	return s.cluster.Policy.Floors.Share(class, others)
}

// ClassFor is the class for which a job counts that an account would submit to a project, which need not be there yet.
func (s *Shares) ClassFor(project string, account task.AccountID) charter.Class {
	if id, ok := s.registry.projectOf[project]; ok {
		return s.ClassOf(id)
	}
	if s.registry.vouchedFor(account) {
		return charter.Open
	}
	return charter.Guest
}

// A job may say how much time it has. While it lasts the job may wait for cleaner power, and what it waits is nobody's
// debt: no floor is owed to its class, and no wait is counted.

// Due is when a job is to be done, by its slack; 0: it has no slack.
func (s *Shares) Due(n task.JobNumber) task.Millis {
	if slack := s.work.specs[n].Slack; slack > 0 {
		return s.work.jobs.At(n).Submitted + slack
	}
	return 0
}

// waits reports whether a job has tasks that nobody computes, and no time left to wait.
func (s *Shares) waits(n task.JobNumber) bool {
	stage := s.work.current(n)
	st := s.work.stages.At(stage)
	return (st.Cursor < st.Count || s.work.index[stage].wanting > 0) && s.Due(n) <= s.cluster.Now
}

// endSlack files the jobs anew that have no time left since the last entry.
func (s *Shares) endSlack() {
	if s.slackEnds == 0 || s.slackEnds > s.cluster.Now {
		return
	}
	s.slackEnds = 0
	for _, n := range s.work.active {
		if s.Due(n) != 0 {
			s.work.touch(n)
		}
	}
}

// usualGrams is what a kWh costs where it is not known, in grams of CO2e (carbon.Rough).
const usualGrams = 450

// Electricity is what all results of a job took, for those that it computed and accepted.
func (s *Shares) Electricity(n task.JobNumber) protocol.Electricity {
	j, accepted := s.work.jobs.At(n), uint64(0)
	for _, id := range j.Stages {
		accepted += s.work.stages.At(id).Accepted - s.work.stages.At(id).Reused
	}
	return protocol.ModelElectricity(accepted, j.Work, j.Carbon)
}

// electricity: each result took something, and that of an examination counts for the job that it checks.
func (c *checker) electricity() {
	work, returned := uint64(0), uint64(0)
	for i, j := range c.s.Work.jobs.From(1) {
		c.expect(j.Of == 0 || j.Work == 0, "verification job %d was charged for %d units of work, but should be charged for none", i, j.Work)
		work, returned = work+j.Work, returned+j.Returned
	}
	c.expect(work >= returned, "energy accounting is inconsistent: %d results, %d credits", returned, work)
}
