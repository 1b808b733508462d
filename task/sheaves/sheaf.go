// Package sheaves writes and reads sheaves: what is kept of a chunk of tasks once its records have left the
// coordinators' memory.
//
// A sheaf holds the result of each task and the evidence for it: who was given the task, how that attempt ended, and
// what was returned that differed. It has one canonical form, so its digest names it wherever it is kept, and anybody
// can compute the chunk's part of the result tree from it. Where some tasks of a chunk dragged on, they are in a second
// one, which is made later. A chunk whose job was cancelled before its release has one of the tasks that were decided.
//
// The package is pure: no I/O, no clock, no randomness.
//
// # The form
//
// Integers are unsigned varints; the shortest form is the only one.
//
//	magic     "sheaf 1\n"
//	job       10 bytes
//	level     1 byte
//	bound     wrong results that were tolerated among 10⁹; 0 where the job has no bound
//	first     number of the first task
//	hosts     how many, and 32 bytes for each, in the order of their first attempt
//	tasks     how many, and for each:
//	  verdict   1 byte: 0 accepted, 255 it is in the chunk's other sheaf, and nothing
//	            follows; 254 it was reused; otherwise why the task ended failed
//	  exit      \
//	  work       | of the accepted result; missing in a task that failed
//	  output    /  32 bytes
//	  origin    only of a reused result, and nothing follows: 10 bytes of the job that
//	            computed it, and the number of the task there
//	  audit     only with a bound; how it was decided who checks the task:
//	    first     the place, plus 1, of the attempt whose result came first and counted, or 0
//	    rate      its result was checked if its lot was below, in parts of 2³⁰
//	    stratum, need, settled   1 byte each
//	  attempts  how many, and for each, the latest first:
//	    id        as the host knew it
//	    host      place in the list of hosts
//	    end       1 byte; 128 is added where there is a trail, 64 where there is a vote
//	    trail     32 bytes, the digest of what the program went through (task.Trail)
//	    vote      what the result took part in the lots with: epoch, life, and a nonce of 8 bytes
//	    exit      \
//	    work       | of a result that is not valid; a valid one is the accepted one
//	    output    /
package sheaves

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/sheafgrid/sheaf/task"
)

// MaxTasks is how many tasks one sheaf holds at most.
const MaxTasks = 4096

// MaxBytes is enough for MaxTasks tasks with all their attempts wrong, with trails, and of different hosts.
const MaxBytes = 64 << 20

// Sheaf is what is kept of a chunk. A chunk of which some tasks dragged on has two: in each of them the tasks of the
// other are missing.
type Sheaf struct {
	Job   task.JobID
	Level uint8
	Bound uint32     // on wrong results, as in task.Check; 0: there was none, and Audit and Vote say nothing
	First uint64     // the number of Tasks[0], the chunk's first
	Hosts []task.Key // whom attempts were given to, in the order of their first one
	Tasks []Task
}

// Task is what became of one task.
type Task struct {
	Missing  bool  // it is in the chunk's other sheaf; there is nothing else
	Fail     uint8 // why it ended failed; 0: it was accepted
	Result   Result
	Origin   Origin // of a result that was reused: it has no audit and no attempts of its own
	Audit    Audit
	Attempts []Attempt // the latest first
}

// Origin names the task, of level 0 of an earlier job, whose sheaf has the evidence for a result.
type Origin struct {
	Job   task.JobID
	Index uint64
}

// Reused reports whether the task's result was taken over from an earlier job.
func (t *Task) Reused() bool { return t.Origin != Origin{} }

// Agreed is how many attempts returned what was accepted.
func (t *Task) Agreed() (n int) {
	for i := range t.Attempts {
		if t.Attempts[i].End.Right() {
			n++
		}
	}
	return n
}

// Audit is how it was decided who checks a task of a job with a bound: its first result was drawn for that if its lot
// (validation.Lots) was below the rate.
type Audit struct {
	First   int    // the place in Attempts of the first result that counted, plus 1; 0: none did
	Rate    uint32 // in parts of 2³⁰
	Stratum uint8  // of the host that returned it
	Need    uint8  // how many had to agree
	Settled bool   // a referee said what is right, or one result led
}

// Result is what an attempt returned.
type Result struct {
	Exit   task.Exit
	Work   uint64 // counted instructions
	Output task.Digest
}

// End is how an attempt ended.
type End uint8

// The ends.
const (
	Valid    End = 1 // its result is the accepted one
	Wrong    End = 2
	Expired  End = 3 // the deadline passed
	Returned End = 4 // the host gave it back without a result
	Dropped  End = 5 // the host lost it, or nobody waited for it
	Reported End = 6 // its result was compared with no other: the task ended failed
	Void     End = 7 // its result did not count: another one of the host's was wrong
	Alike    End = 8 // its result counts as equal to the accepted one, and has other bytes
	Told     End = 9 // a referee's, that told which others are wrong, and computed no more of the task
	lastEnd      = Told
)

// Right reports whether an attempt that ended so returned what was accepted.
func (e End) Right() bool { return e == Valid || e == Alike }

// HasResult reports whether an attempt that ended so brought a result.
func (e End) HasResult() bool { return e == Valid || e == Wrong || e >= Reported && e != Told }

// Attempt is one attempt at a task.
type Attempt struct {
	ID     task.AttemptID // as the host knew it
	Host   int            // its place in Sheaf.Hosts
	End    End
	Result Result      // of one that brought a result
	Trail  task.Digest // of what its program went through (task.Trail), if it said so with its result
	Vote   Vote
}

// Vote is what a result at a job with a bound took part in the lots with.
type Vote struct {
	Epoch uint32 // of the key; 0: it took no part, being a referee's
	Life  uint32 // of its host: all results of a life fall together
	Nonce uint64
}

const magic = "sheaf 1\n"

// hasTrail stands in the byte of an attempt's end, where a trail follows.
const hasTrail End = 0x80

// hasVote stands there, where a vote follows.
const hasVote End = 0x40

// missing stands in place of a task's Fail, and of all that would follow.
const missing = 0xff

// reused stands there, where a result and its origin follow.
const reused = 0xfe

// Encode is the sheaf's one canonical form.
func (s *Sheaf) Encode() []byte { return s.Append(nil) }

// Append appends what Encode returns.
func (s *Sheaf) Append(b []byte) []byte {
	b = slices.Grow(b, len(magic)+64+32*len(s.Hosts)+64*len(s.Tasks))
	b = append(b, magic...)
	b = append(b, s.Job[:]...)
	b = append(b, s.Level)
	b = binary.AppendUvarint(b, uint64(s.Bound))
	b = binary.AppendUvarint(b, s.First)
	b = binary.AppendUvarint(b, uint64(len(s.Hosts)))
	for _, h := range s.Hosts {
		b = append(b, h[:]...)
	}
	b = binary.AppendUvarint(b, uint64(len(s.Tasks)))
	for i := range s.Tasks {
		b = s.Tasks[i].append(b, s.Bound > 0)
	}
	return b
}

func (t *Task) append(b []byte, bound bool) []byte {
	if t.Missing {
		return append(b, missing)
	}
	if t.Reused() {
		b = t.Result.append(append(b, reused))
		return binary.AppendUvarint(append(b, t.Origin.Job[:]...), t.Origin.Index)
	}
	b = append(b, t.Fail)
	if t.Fail == 0 {
		b = t.Result.append(b)
	}
	if bound {
		b = t.Audit.append(b)
	}
	b = binary.AppendUvarint(b, uint64(len(t.Attempts)))
	for _, a := range t.Attempts {
		b = binary.AppendUvarint(b, uint64(a.ID))
		b = binary.AppendUvarint(b, uint64(a.Host))
		end := len(b)
		b = append(b, byte(a.End))
		if !a.Trail.IsZero() {
			b[end] |= byte(hasTrail)
			b = append(b, a.Trail[:]...)
		}
		if bound && a.Vote.Epoch > 0 {
			b[end] |= byte(hasVote)
			b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(a.Vote.Epoch)), uint64(a.Vote.Life))
			b = binary.BigEndian.AppendUint64(b, a.Vote.Nonce)
		}
		if a.End.HasResult() && a.End != Valid {
			b = a.Result.append(b)
		}
	}
	return b
}

func (x *Audit) append(b []byte) []byte {
	b = binary.AppendUvarint(b, uint64(x.First))
	b = binary.AppendUvarint(b, uint64(x.Rate))
	settled := byte(0)
	if x.Settled {
		settled = 1
	}
	return append(b, x.Stratum, x.Need, settled)
}

func (r *Result) append(b []byte) []byte {
	b = binary.AppendUvarint(b, uint64(r.Exit))
	b = binary.AppendUvarint(b, r.Work)
	return append(b, r.Output[:]...)
}

// Digest is the digest of the canonical form.
func (s *Sheaf) Digest() task.Digest { return task.Sum(s.Encode()) }

// Root is the chunk's part of the job's result tree, if no task is missing.
func (s *Sheaf) Root() task.Digest {
	var tree task.Tree
	for i := range s.Tasks {
		tree.Add(s.Leaf(i))
	}
	return tree.Root()
}

// Leaf is what the result tree says of Tasks[i].
func (s *Sheaf) Leaf(i int) []byte {
	t, index := &s.Tasks[i], s.First+uint64(i)
	if t.Fail != 0 {
		return task.FailedLeaf(index)
	}
	return task.Leaf(index, t.Result.Exit, t.Result.Output)
}

// Task is what became of a task of the chunk by its number, or nil if it is not here, or s is nil.
func (s *Sheaf) Task(i uint64) *Task {
	if s == nil || i < s.First || i-s.First >= uint64(len(s.Tasks)) || s.Tasks[i-s.First].Missing {
		return nil
	}
	return &s.Tasks[i-s.First]
}

// Trails are those of the task's attempts, each once, the latest first.
func (t *Task) Trails() (all []task.Digest) {
	for i := range t.Attempts {
		if d := t.Attempts[i].Trail; !d.IsZero() && !slices.Contains(all, d) {
			all = append(all, d)
		}
	}
	return all
}

// Merge is the whole of two parts of a chunk's sheaf. It fails on parts of different chunks.
func Merge(a, b *Sheaf) (*Sheaf, error) {
	if a.Job != b.Job || a.Level != b.Level || a.First != b.First || len(a.Tasks) != len(b.Tasks) {
		return nil, fmt.Errorf("%w: the two parts belong to different chunks", ErrMalformed)
	}
	whole := &Sheaf{Job: a.Job, Level: a.Level, Bound: a.Bound, First: a.First, Hosts: slices.Concat(a.Hosts, b.Hosts), Tasks: slices.Clone(a.Tasks)}
	for k := range whole.Tasks {
		if !whole.Tasks[k].Missing {
			continue
		}
		t := b.Tasks[k]
		t.Attempts = slices.Clone(t.Attempts)
		for i := range t.Attempts {
			t.Attempts[i].Host += len(a.Hosts)
		}
		whole.Tasks[k] = t
	}
	return whole, nil
}

// ErrMalformed is returned for bytes that are no sheaf, or not the canonical form of one.
var ErrMalformed = errors.New("not a sheaf")

// Decode reads what Encode wrote, and nothing else.
func Decode(b []byte) (*Sheaf, error) {
	if len(b) > MaxBytes {
		return nil, fmt.Errorf("%w: got %d bytes, but the limit is %d", ErrMalformed, len(b), MaxBytes)
	}
	r := reader{b: b}
	if string(r.take(len(magic))) != magic {
		return nil, fmt.Errorf("%w: wrong header", ErrMalformed)
	}
	s := &Sheaf{}
	copy(s.Job[:], r.take(len(s.Job)))
	s.Level = r.byte()
	s.Bound = uint32(r.uvarint(task.BoundScale))
	s.First = r.uvarint(task.MaxTasks)
	// Nothing is allocated for more than the bytes that are there can hold.
	s.Hosts = make([]task.Key, r.count(len(b), len(task.Key{})))
	for i := range s.Hosts {
		copy(s.Hosts[i][:], r.take(len(task.Key{})))
	}
	s.Tasks = make([]Task, r.count(MaxTasks, 1))
	for i := range s.Tasks {
		s.Tasks[i] = r.task(len(s.Hosts), s.Bound > 0)
	}
	if r.bad || len(r.b) != 0 || !bytes.Equal(s.Encode(), b) {
		return nil, fmt.Errorf("%w: it is cut short, too long, or not canonical", ErrMalformed)
	}
	return s, nil
}

// reader reads the form; bad stays set once something was amiss.
type reader struct {
	b   []byte
	bad bool
}

func (r *reader) take(n int) []byte {
	if r.bad || n > len(r.b) {
		r.bad = true
		return nil
	}
	v := r.b[:n]
	r.b = r.b[n:]
	return v
}

func (r *reader) byte() byte {
	if v := r.take(1); v != nil {
		return v[0]
	}
	return 0
}

// uvarint reads a number of at most limit.
func (r *reader) uvarint(limit uint64) uint64 {
	v, n := binary.Uvarint(r.b)
	if r.bad || n <= 0 || v > limit {
		r.bad = true
		return 0
	}
	r.b = r.b[n:]
	return v
}

// count reads how many things of some size follow: no more than limit, or than fit into the bytes left.
func (r *reader) count(limit, size int) int {
	return int(r.uvarint(uint64(min(limit, len(r.b)/size))))
}

func (r *reader) task(hosts int, bound bool) (t Task) {
	switch t.Fail = r.byte(); t.Fail {
	case missing:
		return Task{Missing: true}
	case reused:
		t = Task{Result: r.result()}
		copy(t.Origin.Job[:], r.take(len(t.Origin.Job)))
		t.Origin.Index = r.uvarint(task.MaxTasks)
		return t
	case 0:
		t.Result = r.result()
	}
	if bound {
		t.Audit = Audit{First: int(r.uvarint(task.MaxAttempts)), Rate: uint32(r.uvarint(1 << 30)), Stratum: r.byte(), Need: r.byte()}
		settled := r.byte()
		r.bad = r.bad || settled > 1
		t.Audit.Settled = settled == 1
	}
	t.Attempts = make([]Attempt, r.count(task.MaxAttempts, 3))
	for i := range t.Attempts {
		a := Attempt{ID: task.AttemptID(r.uvarint(math.MaxUint64)), Host: int(r.uvarint(uint64(hosts))), End: End(r.byte())}
		trail, vote := a.End&hasTrail != 0, a.End&hasVote != 0
		a.End &^= hasTrail | hasVote
		if trail {
			copy(a.Trail[:], r.take(len(a.Trail)))
		}
		if vote {
			a.Vote = r.vote()
		}
		if a.Host >= hosts || a.End < Valid || a.End > lastEnd || a.End == Valid && t.Fail != 0 || (trail || vote) && !a.End.HasResult() {
			r.bad = true
		}
		switch {
		case r.bad:
			return t
		case a.End == Valid:
			a.Result = t.Result
		case a.End.HasResult():
			a.Result = r.result()
		}
		t.Attempts[i] = a
	}
	return t
}

func (r *reader) vote() (v Vote) {
	v.Epoch, v.Life = uint32(r.uvarint(math.MaxUint32)), uint32(r.uvarint(math.MaxUint32))
	if nonce := r.take(8); nonce != nil {
		v.Nonce = binary.BigEndian.Uint64(nonce)
	}
	return v
}

func (r *reader) result() (x Result) {
	x.Exit = task.Exit(r.uvarint(0xffff))
	x.Work = r.uvarint(task.MaxWork)
	copy(x.Output[:], r.take(len(x.Output)))
	return x
}
