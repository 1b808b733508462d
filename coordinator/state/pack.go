package state

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/sheafgrid/sheaf/coordinator/pinned"
	"github.com/sheafgrid/sheaf/coordinator/state/pages"
	"github.com/sheafgrid/sheaf/internal/wire"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// There are millions of tasks and attempts, and a node is not ready before it has read them all: a snapshot has their
// pages packed by hand. Numbers are uvarints in their shortest form, so that each record has one encoding (R3).

// packedSection is a page of packed records.
type packedSection struct {
	Stage task.StageID `msgpack:"s"` // of tasks
	First uint64       `msgpack:"f"`
	Count uint64       `msgpack:"n"`
	Bytes []byte       `msgpack:"b,omitempty"`
}

func packTask(b []byte, t *Task) []byte {
	b = appendNumbers(b, t.Last, t.Accepted)
	return append(b, byte(t.State), byte(t.Fail), t.Want, t.Open, t.Reported, t.Tries, flags(t.Ripe, t.Disputed))
}

func unpackTask(u *unpacker, t *Task) {
	t.Last, t.Accepted = u.uint32(), u.uint32()
	t.State, t.Fail = TaskState(u.octet(byte(TaskGone))), FailReason(u.octet(byte(FailProof)))
	t.Want, t.Open, t.Reported, t.Tries = u.octet(math.MaxUint8), u.octet(math.MaxUint8), u.octet(math.MaxUint8), u.octet(math.MaxUint8)
	ripe := u.octet(3)
	t.Ripe, t.Disputed = ripe&1 != 0, ripe&2 != 0
}

// hasResult reports whether an attempt has an exit, work and an output. Otherwise they are zero.
func (a *Attempt) hasResult() bool { return a.State.Counts() && a.State != AttemptOpen }

func packAttempt(b []byte, a *Attempt) []byte {
	b = append(b, byte(a.State))
	if a.State == AttemptNone {
		return b // a free slot has nothing
	}
	b = appendNumbers(b, a.Serial, a.Previous, uint32(a.Stage), a.Index, uint32(a.Host))
	b = binary.AppendUvarint(append(b, byte(a.Failure)), uint64(a.Deadline))
	if !a.hasResult() {
		return b
	}
	b = binary.AppendUvarint(b, uint64(a.Exit))
	return append(binary.AppendUvarint(b, a.Work), a.Output[:]...)
}

func unpackAttempt(u *unpacker, a *Attempt) {
	a.State = AttemptState(u.octet(byte(AttemptTold)))
	if a.State == AttemptNone {
		return
	}
	a.Serial = u.uint32()
	a.Previous, a.Stage = u.uint32(), task.StageID(u.uint32())
	a.Index, a.Host = u.uint32(), task.HostID(u.uint32())
	a.Failure, a.Deadline = protocol.Failure(u.octet(math.MaxUint8)), task.Millis(u.number(math.MaxInt64))
	if a.hasResult() {
		a.Exit, a.Work = task.Exit(u.number(math.MaxUint16)), u.number(math.MaxUint64)
		copy(a.Output[:], u.take(len(a.Output)))
	}
}

func packAudit(b []byte, x *Audit) []byte {
	b = append(b, flags(x.First != 0, x.Settled, x.Sampled, x.Disclosed))
	if *x == (Audit{Settled: x.Settled, Sampled: x.Sampled, Disclosed: x.Disclosed}) {
		return b
	}
	return append(appendNumbers(b, x.First, uint32(x.Lot), uint32(x.Rate)), x.Stratum, x.Need)
}

func unpackAudit(u *unpacker, x *Audit) {
	f := u.octet(15)
	x.Settled, x.Sampled, x.Disclosed = f&2 != 0, f&4 != 0, f&8 != 0
	if f&1 == 0 {
		return
	}
	x.First = u.uint32()
	x.Lot, x.Rate = u.rate(), u.rate()
	x.Stratum, x.Need = u.octet(validation.Strata-1), u.octet(math.MaxUint8)
	if x.First == 0 {
		u.fail("missing first vote")
	}
}

func packVote(b []byte, v *Vote) []byte {
	if *v == (Vote{}) {
		return append(b, 0)
	}
	b = append(b, 1|flags(false, v.First, v.Checked, v.Counted, v.Resolved, v.Refuted, v.Differed), v.Stratum)
	b = binary.BigEndian.AppendUint64(b, v.Nonce)
	return appendNumbers(b, v.Life, v.Place, v.Epoch, v.Older, v.Newer, uint32(v.Lot), uint32(v.Rate))
}

func unpackVote(u *unpacker, v *Vote) {
	f := u.octet(127)
	if f == 0 {
		return
	}
	v.First, v.Checked, v.Counted, v.Resolved = f&2 != 0, f&4 != 0, f&8 != 0, f&16 != 0
	v.Refuted, v.Differed = f&32 != 0, f&64 != 0
	v.Stratum = u.octet(validation.Strata - 1)
	if nonce := u.take(8); nonce != nil {
		v.Nonce = binary.BigEndian.Uint64(nonce)
	}
	for _, n := range [...]*uint32{&v.Life, &v.Place, &v.Epoch, &v.Older, &v.Newer} {
		*n = u.uint32()
	}
	v.Lot, v.Rate = u.rate(), u.rate()
	if f&1 == 0 || v.Life == 0 {
		u.fail("a vote has no reputation record")
	}
}

// packKind packs a kind for a snapshot: most places have none.
func packKind(b []byte, first *uint32) []byte { return binary.AppendUvarint(b, uint64(*first)) }

func unpackKind(u *unpacker, first *uint32) { *first = u.uint32() }

func packClaim(b []byte, credit *int64) []byte { return binary.AppendUvarint(b, uint64(*credit)) }

func unpackClaim(u *unpacker, credit *int64) { *credit = int64(u.number(math.MaxInt64)) }

func packMachine(b []byte, machine *uint64) []byte { return binary.AppendUvarint(b, *machine) }

func unpackMachine(u *unpacker, machine *uint64) { *machine = u.number(math.MaxUint64) }

func packClassVote(b []byte, v *ClassVote) []byte {
	return binary.AppendUvarint(append(b, byte(v.Class), flags(v.Wins)), uint64(v.Reported))
}

func unpackClassVote(u *unpacker, v *ClassVote) {
	v.Class, v.Wins, v.Reported = pinned.Set(u.octet(byte(pinned.All))), u.octet(1) == 1, task.Millis(u.number(math.MaxInt64))
}

// packTrail packs a trail for a snapshot: most places have none.
func packTrail(b []byte, t *task.Digest) []byte {
	if t.IsZero() {
		return append(b, 0)
	}
	return append(append(b, 1), t[:]...)
}

func unpackTrail(u *unpacker, t *task.Digest) {
	if u.octet(1) == 0 {
		return
	}
	copy(t[:], u.take(len(t)))
	if t.IsZero() {
		u.fail("empty trail digest")
	}
}

// flags packs what is true or not into one byte.
func flags(all ...bool) (b byte) {
	for i, is := range all {
		if is {
			b |= 1 << i
		}
	}
	return b
}

// appendNumbers appends each number as a uvarint.
func appendNumbers(b []byte, numbers ...uint32) []byte {
	for _, n := range numbers {
		b = binary.AppendUvarint(b, uint64(n))
	}
	return b
}

// unpacker reads what was packed. After a mistake it gives zeroes, and says so at the end.
type unpacker struct {
	rest []byte
	err  error
}

func (u *unpacker) fail(what string) {
	if u.err == nil {
		u.err = fmt.Errorf("%s: %w", what, wire.ErrMalformed)
	}
	u.rest = nil
}

// number is a uvarint in its shortest form, of at most most.
func (u *unpacker) number(most uint64) uint64 {
	v, n := binary.Uvarint(u.rest)
	switch {
	case n <= 0 || n > 1 && u.rest[n-1] == 0:
		u.fail("truncated or overlong number")
		return 0
	case v > most:
		u.fail(fmt.Sprintf("number %d exceeds the maximum of %d", v, most))
		return 0
	}
	u.rest = u.rest[n:]
	return v
}

func (u *unpacker) uint32() uint32 { return uint32(u.number(math.MaxUint32)) }

func (u *unpacker) rate() validation.Rate {
	return validation.Rate(u.number(uint64(validation.Always)))
}

func (u *unpacker) octet(most byte) byte {
	b := u.take(1)
	if len(b) == 0 || b[0] > most {
		u.fail("unknown value")
		return 0
	}
	return b[0]
}

func (u *unpacker) take(n int) []byte {
	if len(u.rest) < n {
		u.fail("the page ends too early")
		return nil
	}
	b := u.rest[:n]
	u.rest = u.rest[n:]
	return b
}

// unpackPage reads the next page of a table of length records, of which pages may have been dropped.
func unpackPage[K pages.Key, V any](payload []byte, t *pages.Table[K, V], length uint64, unpack func(*unpacker, *V)) error {
	var in packedSection
	if err := wire.Unmarshal(payload, &in); err != nil {
		return err
	}
	records, err := pages.NextPage(t, in.First, in.Count, length)
	if err != nil {
		return fmt.Errorf("%w: %w", err, wire.ErrMalformed)
	}
	u := unpacker{rest: in.Bytes}
	for i := range records {
		unpack(&u, &records[i])
	}
	if u.err == nil && len(u.rest) > 0 {
		u.fail(fmt.Sprintf("%d bytes follow the last record", len(u.rest)))
	}
	if u.err != nil {
		return fmt.Errorf("records starting at %d: %w", in.First, u.err)
	}
	return nil
}
