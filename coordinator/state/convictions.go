package state

import (
	"cmp"
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/state/pages"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// A publisher can lie too, so a conviction affects only the jobs of the publisher whose referee ruled. It withdraws the
// account's provisional results there, and never touches credit that has been paid.

// convictionLasts is how long after a conviction the publisher's new jobs still exclude the account.
const convictionLasts = 7 * charter.Day

// Conviction excludes an account from a publisher's jobs.
type Conviction struct {
	Publisher task.AccountID `msgpack:"p,omitempty" since:"4"`
	Account   task.AccountID `msgpack:"a,omitempty" since:"4"`
	Version   task.VersionID `msgpack:"v,omitempty" since:"4"`
	Finding   Finding        `msgpack:"f,omitempty" since:"4"`
	// Blameless is set if the host and the referee have different architectures, so that an engine may be at fault, or
	// if they may have run different versions of a BOINC application.
	Blameless bool `msgpack:"b,omitempty" since:"4"`
	// Only limits the conviction to the jobs of one native program. Such a program can read the clock, so no number of
	// repeats proves that it is deterministic.
	Only task.VersionID `msgpack:"o,omitempty" since:"4"`
}

// convictions is the component of Trust that records them.
type convictions struct {
	neighbours
	table pages.Table[uint32, Conviction]
	// latest finds an account's newest conviction by a publisher, or by any publisher under publisher 0.
	latest map[convictionKey]uint32
	byJob  map[task.JobID]uint64
}

type convictionKey struct {
	publisher, account task.AccountID
	only               task.VersionID
}

func (c *Conviction) key() convictionKey { return convictionKey{c.Publisher, c.Account, c.Only} }

func (s *convictions) index(place uint32) {
	c := s.table.At(place)
	s.latest[c.key()], s.latest[convictionKey{account: c.Account}] = place, place
	s.byJob[c.Finding.Job]++
}

// ConvictionsIn returns how many convictions a job's results have led to.
func (s *convictions) ConvictionsIn(job task.JobID) uint64 { return s.byJob[job] }

// since returns an account's conviction if it was in force at some time from the given one on, and otherwise nil.
func (s *convictions) since(key convictionKey, from task.Millis) *Conviction {
	if place, ok := s.latest[key]; ok && from < s.table.At(place).Finding.At+convictionLasts {
		return s.table.At(place)
	}
	return nil
}

// ConvictedAt returns the conviction that excludes a host from a stage, or nil.
func (s *convictions) ConvictedAt(stage task.StageID, host task.HostID) *Conviction {
	if len(s.latest) == 0 {
		return nil
	}
	j, h := s.work.jobOf(stage), s.registry.hosts.At(host)
	if !j.Sampled() || h.Referee != 0 {
		return nil
	}
	return cmp.Or(
		s.since(convictionKey{j.Account, h.Account, 0}, j.Submitted),
		s.since(convictionKey{j.Account, h.Account, s.programOf(stage)}, j.Submitted),
	)
}

// programOf returns the main program of the job that a stage belongs to, or that it examines.
func (s *convictions) programOf(stage task.StageID) task.VersionID {
	return s.work.owner(s.work.stages.At(stage).Job).Map
}

// Convicted returns the latest conviction that excludes a host from some publisher's new jobs, or nil.
func (s *convictions) Convicted(host task.HostID) *Conviction {
	return s.since(convictionKey{account: s.registry.hosts.At(host).Account}, s.cluster.Now)
}

func (s *convictions) record(c Conviction) { s.index(pages.Append(&s.table, c)) }

// countWrong counts a result that a referee has proved wrong against its host.
func (s *Registry) countWrong(host task.HostID) { s.hosts.Edit(host).Wrong++ }

// convictAccount excludes the account of a host that returned a wrong result, and withdraws the account's other work.
func (s *Trust) convictAccount(stage task.StageID, i uint64, host task.HostID, returned task.Digest, r *Ruling) {
	j, h := s.work.jobOf(stage), s.registry.hosts.At(host)
	c := Conviction{
		Publisher: j.Account, Account: h.Account, Version: s.work.versionOf(stage),
		Blameless: (h.Facts.Arch != r.Arch || s.work.boincApp(stage) != nil && h.Facts.CPU != r.CPU) && (!r.Rejects || s.work.onTensors(stage)),
		Finding:   Finding{Job: j.ID, Level: s.work.stages.At(stage).Level, Index: i, Returned: returned, Accepted: r.vote().Output, At: s.cluster.Now},
	}
	if s.work.Native(stage) {
		c.Only = s.programOf(stage)
	}
	if h.Referee != 0 || s.since(c.key(), s.cluster.Now) != nil {
		return
	}
	if !c.Blameless {
		s.registry.countWrong(host)
	}
	s.record(c)
	affected := func(a *Attempt) bool {
		return s.work.jobOf(a.Stage).Account == c.Publisher && s.ConvictedAt(a.Stage, a.Host) != nil
	}
	for other := range s.registry.HostsOf(c.Account) {
		for _, slot := range s.work.heldBy(other) {
			if a := s.work.attempts.At(slot); affected(a) && s.work.running(a.Stage) {
				s.work.excuse(slot)
				s.work.closeAttempt(slot, AttemptDropped)
			}
		}
	}
	for _, slot := range s.work.resultsOf(c.Account) {
		a := s.work.attempts.At(slot)
		if affected(a) && s.inForce(slot, a) && s.work.mayReopen(a.task()) && !s.confirms(slot, s.work.ruling(a.task())) {
			if s.work.quorum(a.task()) == 2 && a.State == AttemptValid && s.work.stages.At(a.Stage).Sampling.Round.SparesPartners() {
				s.work.setQuorum(a.Stage, uint64(a.Index), 1)
			}
			s.work.revive(a.task())
			s.work.void(slot)
			s.rejudge(a.task())
		}
	}
}

// resultsOf returns the slots of an account's results that are not final, in ascending order. The index behind it keeps
// slots that have since been released or reused, until this method drops them.
func (s *Work) resultsOf(account task.AccountID) []uint32 {
	sum := s.accountClaims[account]
	if sum == nil {
		return nil
	}
	slots := slices.DeleteFunc(sum.slots, func(slot uint32) bool {
		if !s.attempts.Has(slot) {
			return true
		}
		a := s.attempts.At(slot)
		return !a.hasResult() || s.registry.hosts.At(a.Host).Account != account || s.taskReleased(a.task())
	})
	slices.Sort(slots)
	sum.slots = slices.Compact(slots)
	return sum.slots
}

// Finding is a wrong result, as its host is told about it.
type Finding struct {
	Job      task.JobID  `msgpack:"j"`
	Level    uint8       `msgpack:"l"`
	Index    uint64      `msgpack:"i"`
	Returned task.Digest `msgpack:"r"`
	Accepted task.Digest `msgpack:"a"`
	At       task.Millis `msgpack:"t"`
}
