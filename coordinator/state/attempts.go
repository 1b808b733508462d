package state

import (
	"iter"
	"maps"
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/state/pages"
	"github.com/sheafgrid/sheaf/coordinator/voters"
	"github.com/sheafgrid/sheaf/internal/planted"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Attempts are all that have records, in slots that are used again.
type Attempts struct {
	pages.Table[uint32, Attempt]
	cluster *Cluster
	free    pages.Set[uint32] // slots of attempts whose chunk was sealed
}

// take takes the lowest free slot (R3: see Sessions.place), under a serial number that tells the attempt from those
// that had the slot before, and from those of a history that a restored backup does not know (Renew): they count all
// attempts, so that a slot need not remember them.
func (s *Attempts) take(a Attempt) (slot uint32) {
	s.cluster.Attempts++
	s.cluster.Serials++
	a.Serial = uint32(s.cluster.Serials)
	i, ok := s.free.Next(0)
	if !ok {
		i = s.Len()
		s.grow()
	}
	s.free.Put(i, false)
	pages.Refill(&s.Table, i)
	*s.Edit(i) = a
	return i
}

// grow makes a page of free slots. Slot 0 is none.
func (s *Attempts) grow() {
	first := s.Len()
	pages.AddPage(&s.Table)
	for i := max(1, first); i < s.Len(); i++ {
		s.free.Put(i, true)
	}
}

// putBack gives a slot back. A page of which every slot is free goes, so that memory follows the live work down as well
// as up; it is made again when one of its slots is taken. Slot 0 is never free, so the first page stays.
func (s *Attempts) putBack(slot uint32) {
	*s.Edit(slot) = Attempt{}
	s.free.Put(slot, true)
	first := slot / pages.Size * pages.Size
	if !s.free.Full(first, first+pages.Size) {
		return
	}
	pages.Drop(&s.Table, first, first+pages.Size)
	before := s.Len()
	pages.Trim(&s.Table)
	for i := s.Len(); i < before; i++ {
		s.free.Put(i, false) // beyond the end, slots are made anew
	}
}

// all yields each attempt that has a slot, in the order of slots.
func (s *Attempts) all(yield func(uint32, *Attempt) bool) {
	for i, a := range s.From(1) {
		if a.State != AttemptNone && !yield(i, a) {
			return
		}
	}
}

// forgetAttempt lets go of an attempt, and of what there is beside it.
func (s *Work) forgetAttempt(slot uint32) {
	s.trails.Forget(slot)
	s.claims.Forget(slot)
	s.uploads.Forget(slot)
	s.trust.forgetResult(slot)
	s.attempts.putBack(slot)
}

// of goes through the attempts that the record of a task names, the latest first.
func (s *Attempts) of(t *Task) iter.Seq2[uint32, *Attempt] {
	return func(yield func(uint32, *Attempt) bool) {
		for slot := t.Last; slot != 0; {
			a := s.At(slot)
			previous := a.Previous // the loop may free the slot
			if !yield(slot, a) {
				return
			}
			slot = previous
		}
	}
}

// maxAhead is how far beyond a stage's cursor a pick may lie: the records in between are made, and wait.
const maxAhead = 16 * ChunkTasks

// attemptID is how the world names the attempt in a slot. protocol.UploadMember reads the serial number from it.
func attemptID(slot uint32, a *Attempt) task.AttemptID {
	return task.AttemptID(uint64(a.Serial)<<32 | uint64(slot))
}

// find finds an attempt by its id. It is nil when the id names nothing, or one whose slot another has taken.
func (s *Attempts) find(id task.AttemptID) (uint32, *Attempt) {
	slot := uint32(id)
	if slot == 0 || !s.Has(slot) {
		return 0, nil
	}
	a := s.At(slot)
	if a.Serial != uint32(id>>32) || a.State == AttemptNone {
		return 0, nil
	}
	return slot, a
}

// Exchange is one contact of a host: what it returned, what it lost, and what was picked for it. Outputs of its reports
// are on a majority of nodes.
type Exchange struct {
	Request `msgpack:"q"`
	Facts   *protocol.HostFacts `msgpack:"f,omitempty"` // when they, or the network, changed
	Network uint32              `msgpack:"w,omitempty"` // in old logs, with facts: Host.Network
	Grams   uint16              `msgpack:"g,omitempty"` // with facts: Host.Grams
	Reports []Report            `msgpack:"r,omitempty"`
	Dropped []task.AttemptID    `msgpack:"d,omitempty"` // open attempts that the host does not hold any more
	Assign  []Assignment        `msgpack:"a,omitempty"`
	// Word decides whether what it dropped, or brought back without a result, uses up attempts.
	Word Word `msgpack:"o,omitempty"`
	// Closing marks a farewell; see Host.Closed.
	Closing bool `msgpack:"c,omitempty"`
}

// Report is how one attempt ended.
type Report struct {
	Attempt task.AttemptID   `msgpack:"i"`
	Failure protocol.Failure `msgpack:"f,omitempty"`
	Refused bool             `msgpack:"u,omitempty"` // it did not verify before the log; the attempt is given back
	Exit    task.Exit        `msgpack:"x"`
	Work    uint64           `msgpack:"w"`
	Output  task.Digest      `msgpack:"o"`
	Trail   task.Digest      `msgpack:"t,omitempty"` // of what its program went through, where it said so; on a majority like the outputs
	Nonce   uint64           `msgpack:"n,omitempty"` // in old logs: the host's part of the result's lot
	// Refuted are attempts at the same task whose results are wrong: a referee's word, who ran as much of the task as
	// shows it, and has no result of its own.
	Refuted []task.AttemptID `msgpack:"r,omitempty"`
}

// Assignment is one pick: this task for the host of the exchange.
type Assignment struct {
	Stage task.StageID `msgpack:"s"`
	Index uint64       `msgpack:"i"`
}

func (c *Exchange) apply(s *State) Answer { return s.Work.exchange(c) }

// exchange carries out one contact of a host: first what it returned or lost, then what was picked for it.
func (s *Work) exchange(c *Exchange) Answer {
	id, ok := s.registry.hostOf[c.Request.Key]
	if !ok {
		return refuse(hostNotEnrolled, c.Request.Key)
	}
	if why := s.registry.HostBanned(s.registry.hosts.At(id), s.cluster.Now); why != nil {
		return refusal(why)
	}
	s.registry.recordContact(id, c)
	var answer Answer
	answer.Acks, answer.Attempts = slices.Grow(answer.Acks, len(c.Reports)), slices.Grow(answer.Attempts, len(c.Assign))
	for _, r := range c.Reports {
		if c.Word != WordUnweighed && (r.Refused || r.Failure != protocol.FailureNone) {
			s.weighFailure(id, r, c.Word)
		}
		answer.Acks = append(answer.Acks, byte(s.report(id, r)))
	}
	for _, dropped := range c.Dropped {
		if slot, a := s.attempts.find(dropped); a != nil && a.Host == id && a.State == AttemptOpen {
			s.trust.giveUp(a)
			if c.Word != WordUnweighed {
				s.excuse(slot)
				s.attempts.Edit(slot).Deadline = s.cluster.Now // its account need not wait for that (Taken)
			}
			s.closeAttempt(slot, AttemptDropped)
		}
	}
	for _, pick := range inOrder(c.Assign) {
		if slot, ok := s.assign(id, pick.Stage, pick.Index); ok {
			answer.Attempts = append(answer.Attempts, attemptID(slot, s.attempts.At(slot)))
		}
	}
	s.freeIfEnded(id)
	return answer
}

// inOrder is the order of the picks: that in which they were made.
func inOrder(picks []Assignment) []Assignment {
	if !planted.Is(planted.MapOrder) {
		return picks
	}
	set := map[Assignment]bool{}
	for _, p := range picks {
		set[p] = true
	}
	return slices.Collect(maps.Keys(set))
}

// assign gives a task to a host, if it still waits, none of the same voter's other attempts at it counts (T2), and a
// native program's task is for such a machine. A pick that no longer holds is skipped.
func (s *Work) assign(host task.HostID, stage task.StageID, i uint64) (slot uint32, ok bool) {
	if !s.stages.Names(stage) {
		return 0, false
	}
	st := s.stages.At(stage)
	if i >= min(st.Searched(), st.Cursor+maxAhead) || !s.running(stage) {
		return 0, false
	}
	if i >= st.Cursor {
		s.extend(stage, i)
	}
	if !s.hasRecord(stage, i) || s.trust.Room(stage, host, s.cluster.Now) == 0 || !s.mayTake(stage, i, host) {
		return 0, false
	}
	limits := s.limitsOf(stage)
	wait := limits.Deadline
	if s.registry.isReferee(host) {
		wait = min(wait, refereeWait+limits.Wall) // its owner's machine: it is there, or it is gone
	}
	s.changeTask(stage, i, func(t *Task) {
		if s.specs[st.Job].Reuse && st.Level == 0 && t.Last == 0 {
			s.stages.Edit(stage).Given++
		}
		s.makeRoom(st.Job, t)
		slot = s.attempts.take(Attempt{
			Previous: t.Last, Stage: stage, Index: uint32(i), Host: host, State: AttemptOpen,
			Deadline: s.cluster.Now + wait,
		})
		t.Last = slot
		t.Want -= min(t.Want, 1) // who is on trial gets what nobody waits for
		t.Open++
		t.Tries++
	})
	j := s.jobs.Edit(st.Job)
	j.Attempts, j.Moved = j.Attempts+1, s.cluster.Now
	if j.Attempts == 1 {
		j.Terms.Begun = s.cluster.Now
	}
	s.opened(slot)
	s.trust.pace(stage, host)
	s.trust.recordClass(slot)
	s.trust.recordMachine(slot)
	return slot, true
}

// extend makes records up to and including task i.
func (s *Work) extend(stage task.StageID, i uint64) {
	st, replicate := s.stages.Edit(stage), s.checkOf(stage).Replicate
	tables := s.tasks[stage]
	for st.Cursor <= i {
		if st.Cursor%ChunkTasks == 0 {
			pages.Append(&tables.chunks, Chunk{})
		}
		if st.Bound != 0 {
			s.trust.addAudit(stage)
		}
		t := Task{Want: replicate}
		pages.Append(&tables.tasks, t)
		s.indexTask(stage, st.Cursor, &t)
		st.Cursor++
		if st.Cursor%ChunkTasks == 0 || st.Cursor == st.Count {
			if st.Bound != 0 {
				tables.chunks.Edit((st.Cursor - 1) / ChunkTasks).Begun = s.programOf(stage).Fleet.Firsts
			}
			s.indexChunk(stage, (st.Cursor-1)/ChunkTasks)
		}
	}
}

// hastyTries is how many attempts at a task an account may fail at before their deadlines and still be given it
// anew: one, for a machine that had a mishap.
const hastyTries = 1

// Taken reports whether the task is not for a host's account: an attempt of the account's counts there, it could read the
// result (T3), or it gave the task up too often already, before the deadlines. It must wait for those: else one account
// could use up all attempts at a task in a moment, and so end it failed. What it merely left to others, it may have
// again. If the job asks for trusted sites, only attempts from the same machine count against such a site.
func (s *Work) Taken(stage task.StageID, i uint64, host task.HostID, voter voters.Voter) bool {
	if !s.hasRecord(stage, i) {
		return false
	}
	if s.trust.examinee(stage, i, voter.Account) || s.couldCopy(stage, i, voter.Account) {
		return true
	}
	hasty := 0
	for slot, a := range s.attemptsAt(stage, i) {
		if a.Host == host || voter.Overlaps(s.trust.voterAt(slot)) {
			if a.State.Counts() {
				return true
			}
			if a.Deadline > s.cluster.Now {
				hasty++
			}
		}
	}
	return hasty > hastyTries
}

// closeAttempt ends an open attempt without a result; its task waits for another one, as far as it may be tried again.
func (s *Work) closeAttempt(slot uint32, end AttemptState) {
	s.closed(slot)
	a := s.attempts.Edit(slot)
	a.State = end
	stage, i := a.task()
	s.changeTask(stage, i, func(t *Task) {
		t.Open--
		switch {
		case t.State != TaskLive:
		case s.trust.HasBound(stage):
			s.trust.judgeVotes(stage, i)
		default:
			if s.tries(stage, i)+t.Want < s.checkAt(stage, i).MaxAttempts && !t.Disputed {
				t.Want++
			}
			s.trust.weighResults(stage, i)
		}
	})
}

// Expire ends open attempts whose deadline has passed.
type Expire struct {
	Attempts []task.AttemptID `msgpack:"a,omitempty"`
}

// apply ends attempts whose deadline has passed. One that was returned or renewed meanwhile is left alone.
func (c *Expire) apply(s *State) (_ Answer) {
	for _, id := range c.Attempts {
		if slot, a := s.Work.attempts.find(id); a != nil && a.State == AttemptOpen && a.Deadline <= s.cluster.Now {
			s.Trust.giveUp(a)
			s.Trust.fail(a.Stage, a.Host)
			s.Work.closeAttempt(slot, AttemptExpired)
		}
	}
	return
}
