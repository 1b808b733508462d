// Package state is the coordinator's replicated state machine.
//
// It is pure: Apply is a function of the state and the entry alone. It starts no goroutine, reads no clock, draws no
// random number, ranges over no map where order could show, holds no float, and does no I/O. Times and random numbers
// come in with the entry. Every replica that applied the same entries has the same Digest (R3).
//
// Apply holds facts, preconditions and transitions: "task 7 waits, so host 3 may have it until T". What the leader chose
// (which task) or read from blobs arrives as a command; Apply checks that it still holds, and otherwise rejects it with
// a Refusal or skips that part. Apply itself judges results as they arrive. A command that cannot be decoded must stop
// the node (R4), so the caller must not continue after an error from DecodeEntry.
//
// Every kind of entity lives in a Table: pages of records, copied when they change after a Freeze, so that a snapshot
// is taken in microseconds and written by another goroutine while Apply goes on. Records hold no pointers into other
// records; slices and strings in them are never changed in place.
//
// The parts of a State own their tables, and the maps and sets by which they find records: those follow from the
// tables, are built anew by Restore, and are no part of the digest. Any part may read another part, but only a part's
// own methods write its tables, records and indexes; lab/ownercheck enforces that. The Cluster record is shared
// by all parts. To see what a command does, start at the apply method beside its fields.
//
// Apply and Freeze must not run at the same time as anything else on a State. Everything that only reads may run
// concurrently with other readers.
package state

import (
	"cmp"

	"github.com/sheafgrid/sheaf/coordinator/state/pages"
	"github.com/sheafgrid/sheaf/task"
)

// State is everything that the cluster has agreed on. Each part owns its tables, and the maps and sets by which it
// finds records; these follow from the tables, are no part of the digest, and are built anew by Restore.
//
// Numbers that name records (accounts, hosts, stages, attempts' slots, …) are their places in the tables; place 0 of
// each is never used.
type State struct {
	cluster  Cluster
	copies   pages.Copies
	Members  Members  // coordinators
	Sessions Sessions // numbered requests, and their last answers
	Log      Log      // what everybody may know
	Registry Registry // accounts, hosts, projects and programs
	Shares   Shares   // who gets how much of the fleet, and what it costs
	Work     Work     // jobs, their tasks, and who computes them
	Trust    Trust    // which results are right, and whom to believe
	Chains   Chains   // jobs that go on from results
	Epochs   Epochs   // keys of the lots by which results are checked
	Boinc    Boinc    // accounts whose machines run BOINC's client
	Giving   Giving   // what accounts and other clusters gave, and what was lent
	Archive  Archive  // what remains of forgotten jobs
}

// New returns the state before the first entry.
func New() *State {
	s := connected()
	for _, t := range s.tables() {
		t.begin()
	}
	s.Work.attempts.grow()
	_ = s.rebuild() // there is no job or chain that could fail to decode
	return s
}

// connected returns a state whose parts know each other. It has no records, and rebuild must still make its indexes.
func connected() *State {
	s := &State{}
	s.Members = Members{cluster: &s.cluster}
	s.Sessions = Sessions{cluster: &s.cluster, registry: &s.Registry}
	s.Log = Log{cluster: &s.cluster}
	s.Registry = Registry{cluster: &s.cluster, log: &s.Log, shares: &s.Shares, giving: &s.Giving}
	s.Giving = Giving{cluster: &s.cluster, log: &s.Log, registry: &s.Registry, work: &s.Work}
	s.Shares = Shares{cluster: &s.cluster, log: &s.Log, registry: &s.Registry, work: &s.Work}
	s.Archive = Archive{state: s}
	s.Work = newWork(s)
	s.Trust = newTrust(s)
	s.Chains = newChains(s)
	s.Boinc = Boinc{cluster: &s.cluster, registry: &s.Registry, work: &s.Work}
	s.Epochs = Epochs{cluster: &s.cluster, log: &s.Log}
	for _, t := range s.tables() {
		t.Follow(&s.copies)
	}
	s.Work.attempts.Recycle()
	return s
}

// Result is what a command came to.
type Result struct {
	Answer   Answer
	Repeated bool // the request had been carried out before; nothing was changed now
}

// Apply carries out the commands of one entry, in order, and returns one result for each. It cannot fail: a command
// whose preconditions do not hold is answered with a refusal, which is the same on every replica.
func (s *State) Apply(now task.Millis, commands []Command) []Result {
	s.cluster.Now = max(s.cluster.Now, now)
	s.Shares.turnDay()
	s.Shares.endSlack()
	s.Boinc.turnDay()
	s.Registry.age()
	results := make([]Result, len(commands))
	for i, c := range commands {
		results[i] = s.apply(c)
	}
	return results
}

func (s *State) apply(c Command) Result {
	if _, first := c.(*InitCluster); !first && s.cluster.ID.IsZero() {
		return refused(because(notInitialised).Worded())
	}
	if r, ok := c.(requested); ok {
		return s.Sessions.once(r.request(), func() Answer { return c.apply(s) })
	}
	return Result{Answer: c.apply(s).worded()}
}

// rebuild derives from the tables what is found by maps and sets.
func (s *State) rebuild() error {
	asking := s.cluster.Asking
	defer func() { s.cluster.Asking = asking }() // filing jobs anew does not begin their waits anew
	s.Members.rebuild()
	s.Registry.rebuild()
	s.Boinc.rebuild()
	s.Giving.rebuild()
	s.Sessions.rebuild()
	s.Log.rebuild()
	s.Shares.rebuild()
	if err := cmp.Or(s.Archive.rebuild(), s.Work.rebuild()); err != nil {
		return err
	}
	s.Trust.rebuild()
	return s.Chains.rebuild()
}

// extendTo appends zero values to a slice until it has an element with an index.
func extendTo[K pages.Key, V any](list []V, i K) []V {
	for K(len(list)) <= i {
		list = append(list, *new(V))
	}
	return list
}
