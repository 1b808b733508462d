package state

import (
	"math/bits"
	"slices"

	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// LifeState is what a host may do in a life.
type LifeState uint8

// The states of a life.
const (
	LifeActive LifeState = 0
	LifeTrial  LifeState = 1 // after a wrong result: it computes what is known already
	LifeBarred LifeState = 2 // after another one: it gets nothing of the app version
	LifeOver   LifeState = 3 // it ended with a wrong result
)

const (
	// trials are the known results that a host has to confirm after a wrong one.
	trials = 10
	// mostStrikes is how many wrong results end a host's work for an app version.
	mostStrikes = 2
)

// Fleet is who computes an app version for jobs with a bound. An era is the time in which each host returns a few
// results: who was there in the last two is counted as present.
type Fleet struct {
	Firsts         uint64 `msgpack:"f,omitempty"` // results that were the first at their tasks
	Era            uint32 `msgpack:"e,omitempty"`
	Ends           uint64 `msgpack:"n,omitempty"` // the era ends with so many firsts
	Hosts          uint32 `msgpack:"h,omitempty"` // that returned something in this era
	HostsBefore    uint32 `msgpack:"i,omitempty"` // in the last one
	Checkers       uint32 `msgpack:"c,omitempty"` // of these, such as may check others' results
	CheckersBefore uint32 `msgpack:"d,omitempty"`
	// Networks that the hosts come from, the first few: there may be more.
	Networks       []uint32 `msgpack:"w,omitempty"`
	NetworksBefore []uint32 `msgpack:"x,omitempty"`
}

// eraResults is how many results a host returns in an era, on average.
const eraResults = 4

// hosts is how many hosts are present.
func (c *Fleet) hosts() uint64 { return uint64(max(c.Hosts, c.HostsBefore)) }

// checkers is how many of them may check others' results by their records.
func (c *Fleet) checkers() uint64 { return uint64(max(c.Checkers, c.CheckersBefore)) }

// bootstrapping reports whether too few of them may check others' results, so that all have to.
func (c *Fleet) bootstrapping() bool {
	return validation.Bootstrapping(c.checkers(), c.hosts())
}

// mayCheck reports whether the host's record lets it check others' results.
func (l *Life) mayCheck() bool {
	return l.State == LifeActive && validation.MayCheck(l.Tenure, l.Clean, bits.OnesCount64(l.GivenUp))
}

// successor returns the host's next life, which keeps only its strikes and its pace.
func (l *Life) successor() Life {
	return Life{Host: l.Host, Version: l.Version, Strikes: l.Strikes, Fails: l.Fails, Next: l.Next}
}

// appear counts a result that a life returns, and returns its stratum before it.
func (s *reputation) appear(place uint32) (stratum uint8) {
	l := s.lives.Edit(place)
	stratum = validation.StratumOf(l.Tenure)
	checked := l.mayCheck()
	l.Tenure++
	l.GivenUp <<= 1
	l.Era = s.registry.countPresent(l, checked)
	return stratum
}

// countPresent counts a host that returned a result in its version's fleet, and returns the present era. checked says
// whether the host could already check others before this result.
func (s *Registry) countPresent(l *Life, checked bool) (era uint32) {
	c := &s.versions.Edit(l.Version).Fleet
	if c.Firsts >= c.Ends {
		c.Era++
		c.HostsBefore, c.CheckersBefore = c.Hosts, c.Checkers
		c.NetworksBefore, c.Networks = c.Networks, nil
		c.Hosts, c.Checkers = 0, 0
		c.Ends = c.Firsts + eraResults*max(uint64(c.HostsBefore), 16)
	}
	if l.Era != c.Era {
		checked = false
		c.Hosts++
		c.meet(s.hosts.At(l.Host).Network)
	}
	if !checked && l.mayCheck() {
		c.Checkers++
	}
	return c.Era
}

// countFirst counts a result that was the first at its task.
func (s *Registry) countFirst(version task.VersionID) { s.versions.Edit(version).Fleet.Firsts++ }

// countEnd counts a life with a version that has ended, and returns how many have.
func (s *Registry) countEnd(version task.VersionID) uint32 {
	v := s.versions.Edit(version)
	v.Ends++
	return v.Ends
}

// strike records the program for which a host returned a wrong result.
func (s *Registry) strike(host task.HostID, version task.VersionID) {
	s.hosts.Edit(host).Struck = version
}

// giveUp notes that a host did not bring the result of an attempt.
func (s *reputation) giveUp(a *Attempt) {
	if place := s.lifeAt(a.Stage, a.Host); place != 0 {
		l := s.lives.Edit(place)
		l.GivenUp = l.GivenUp<<1 | 1
	}
}

// legacyStanding is StandingAt for an old job. Once there is nothing new to compute, nobody can earn the right to check
// any more: then it is enough to have earned it once, and in a small fleet all may.
func (s *Trust) legacyStanding(stage task.StageID, host task.HostID) validation.Standing {
	st := s.work.stages.At(stage)
	if st.Bound == 0 {
		return validation.Checks
	}
	version := s.work.versionOf(stage)
	if s.registry.errsOn(version, host) {
		return validation.Unfit
	}
	l := s.lives.At(s.lifeOf(host, version)) // the first is that of nobody
	switch {
	case l.State == LifeBarred:
		return validation.Barred
	case l.State == LifeTrial:
		return validation.Repeats
	case l.mayCheck(), s.standsIn(stage, host):
		return validation.Checks
	}
	fleet := &s.registry.versions.At(version).Fleet
	if st.Cursor == st.Count && (fleet.checkers() < validation.FewCheckers || validation.MayCheck(l.Tenure, l.Clean, 0)) ||
		fleet.bootstrapping() && validation.MayBegin(l.Tenure) {
		return validation.Checks
	}
	return validation.Computes
}

// Hosts of one network may belong to one person, so they do not check each other (T2). The state has no address: it
// tells networks apart by a number that only the cluster can make of one. In a fleet of few networks there would often
// be nobody else to ask; there it is enough that accounts differ.

// fewNetworks is how many networks a program's hosts must come from before they matter: as many as may be asked about
// one task.
const fewNetworks = mostVotes

// meet notes the network of a host that has returned a result.
func (c *Fleet) meet(network uint32) {
	if network != 0 && len(c.Networks) < fewNetworks && !slices.Contains(c.Networks, network) {
		c.Networks = append(slices.Clone(c.Networks), network)
	}
}

// networks is how many networks those come from who are present, as far as it matters.
func (c *Fleet) networks() int { return max(len(c.Networks), len(c.NetworksBefore)) }

// near reports whether a host of the same network has an attempt at a task of a stage with a bound.
func (s *Work) near(stage task.StageID, i uint64, host task.HostID) bool {
	network := s.registry.hosts.At(host).Network
	if network == 0 || s.programOf(stage).Fleet.networks() < fewNetworks {
		return false
	}
	for _, a := range s.attemptsAt(stage, i) {
		if a.State.Counts() && s.registry.hosts.At(a.Host).Network == network {
			return true
		}
	}
	return false
}

// confirm notes that others returned the same as a host.
func (s *reputation) confirm(life uint32) {
	l := s.lives.Edit(life)
	l.Clean++
	if l.State != LifeTrial || l.Trials == 0 { // it has passed already
		return
	}
	l.Trials--
	if l.Trials == 0 {
		s.beginLife(l.successor())
	}
}

// convict ends the life of a host that returned a wrong result, and the one that it has begun since, if any. From now
// on none of its votes counts; the tasks that it voted on are looked at page by page (Void).
func (s *reputation) convict(life uint32, why *Finding) {
	l := *s.lives.At(life)
	if l.State == LifeOver {
		return
	}
	s.endLife(life)
	strikes := l.Strikes
	if present := s.lifeOf(l.Host, l.Version); present != life {
		strikes = max(strikes, s.lives.At(present).Strikes)
		s.endLife(present)
	}
	next := l.successor()
	next.Strikes, next.State, next.Trials, next.Found = strikes+1, LifeTrial, trials, why
	if next.Strikes >= mostStrikes {
		next.State, next.Trials = LifeBarred, 0
	}
	s.beginLife(next)
	s.registry.strike(l.Host, l.Version)
}

func (s *reputation) endLife(life uint32) {
	l := s.lives.Edit(life)
	l.State, l.End = LifeOver, s.registry.countEnd(l.Version)
	s.over.Put(life, l.Last != 0)
}
