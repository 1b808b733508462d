package state

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/state/pages"
	"github.com/sheafgrid/sheaf/internal/wire"
)

// restoredSlots is a state with the same attempts, read from a snapshot's pages.
func restoredSlots(t *testing.T, s *State) *State {
	t.Helper()
	var b bytes.Buffer
	if err := writePacked(&b, sectionAttempts, 0, &s.Work.attempts.Table, packAttempt); err != nil {
		t.Fatal(err)
	}
	other := connected()
	other.cluster = s.cluster
	for _, t := range other.tables() {
		t.begin()
	}
	for b.Len() > 0 {
		_, payload, err := wire.ReadFrame(&b, maxSection)
		if err == nil {
			err = unpackPage(payload, &other.Work.attempts.Table, other.cluster.Attempts+1, unpackAttempt)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := other.rebuild(); err != nil {
		t.Fatal(err)
	}
	return other
}

// Memory follows the attempts that are out, up and down; no two have had the
// same name; and a restored replica takes the same slots (R3).
func TestSlotsComeAndGo(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 2))
	s := New()
	var held []uint32
	named := map[uint64]bool{}
	take := func() {
		slot := s.Work.attempts.take(Attempt{State: AttemptExpired, Stage: 1, Host: 1})
		id := uint64(attemptID(slot, s.Work.attempts.At(slot)))
		if named[id] {
			t.Fatalf("the name %x is given again", id)
		}
		named[id] = true
		held = append(held, slot)
	}
	give := func(k int) {
		s.Work.forgetAttempt(held[k])
		held[k] = held[len(held)-1]
		held = held[:len(held)-1]
	}
	for wave := range 6 {
		for range 500 + rnd.IntN(2000) {
			take()
		}
		left := rnd.IntN(300)
		for oldest := wave%2 == 0; len(held) > left; {
			if oldest {
				give(0)
			} else {
				give(rnd.IntN(len(held)))
			}
			if rnd.IntN(4) == 0 {
				take()
			}
			if rnd.IntN(400) == 0 {
				other := restoredSlots(t, s)
				if got, want := other.Work.attempts.take(Attempt{State: AttemptExpired}), s.Work.attempts.take(Attempt{State: AttemptExpired, Stage: 1, Host: 1}); got != want {
					t.Fatalf("with %d attempts out a restored replica takes slot %d, this one %d", len(held), got, want)
				} else {
					held = append(held, want)
				}
			}
		}
		if n := pagesOf(s); n > len(held)+1 {
			t.Errorf("%d attempts are out, on %d pages", len(held), n)
		}
	}
	for len(held) > 0 {
		give(len(held) - 1)
	}
	if s.Work.attempts.Len() > pages.Size || pagesOf(s) != 1 {
		t.Errorf("with no attempt out there are %d slots on %d pages, want one page", s.Work.attempts.Len(), pagesOf(s))
	}
}

// pagesOf is how many pages of attempts there are.
func pagesOf(s *State) (n int) {
	for range pages.Pages(&s.Work.attempts.Table) {
		n++
	}
	return n
}

// A frozen copy keeps the pages that go meanwhile.
func TestFrozenKeepsDroppedSlots(t *testing.T) {
	s := New()
	for range 3 * pages.Size {
		s.Work.attempts.take(Attempt{State: AttemptReported, Stage: 1, Host: 1})
	}
	frozen := s.Freeze()
	defer frozen.Release()
	before := frozen.Digest()
	for i := uint32(1); i < 3*pages.Size; i++ {
		s.Work.forgetAttempt(i)
	}
	for range 2 * pages.Size {
		s.Work.attempts.take(Attempt{State: AttemptReported, Stage: 2, Host: 2})
	}
	if after := frozen.Digest(); after != before {
		t.Errorf("the frozen state's digest was %s and is %s", before.Short(), after.Short())
	}
}

// A page that goes is used again, empty, whether or not there was a frozen copy of it
// once.
func TestDroppedSlotsAreUsedAgain(t *testing.T) {
	s := New()
	for range 3 * pages.Size {
		s.Work.attempts.take(Attempt{State: AttemptReported, Stage: 1, Host: 1})
	}
	s.Freeze().Release()
	went := s.Work.attempts.At(pages.Size) // the first of its page
	for i := uint32(1); i < 3*pages.Size; i++ {
		s.Work.forgetAttempt(i)
	}
	later := s.Freeze()
	defer later.Release()
	before := later.Digest()
	again := false
	for range 2 * pages.Size {
		slot := s.Work.attempts.take(Attempt{State: AttemptReported, Stage: 2, Host: 2})
		if s.Work.attempts.At(slot/pages.Size*pages.Size) != went {
			continue
		}
		again = true
		for i := slot + 1; i%pages.Size > 0; i++ {
			if r := s.Work.attempts.At(i); r.Stage == 1 {
				t.Fatalf("slot %d has something of an attempt that went: %+v", i, r)
			}
		}
	}
	if !again {
		t.Error("no page was used again")
	}
	if after := later.Digest(); after != before {
		t.Errorf("a frozen state's digest was %s and is %s", before.Short(), after.Short())
	}
}
