package blobs

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/sheafgrid/sheaf/internal/pace"
)

// share counts how many of some voters have a blob, or lack it.
type share struct{ voters, have, failed int }

func (s share) majority() bool { return s.have > s.voters/2 }

// lost reports whether the majority cannot come about any more.
func (s share) lost() bool { return s.voters-s.failed <= s.voters/2 }

// majority counts who has a blob. A majority of the voters must, and, while one of them is about to be removed, a
// majority of those that stay: a blob that is taken during a removal is then not among those that it leaves behind.
type majority struct{ all, staying share }

func newMajority(p *Peers) majority {
	var m majority
	if p.Voter {
		m.count(p.Leaves, func(s *share) { s.voters++ })
	}
	for _, v := range p.Voters {
		m.count(p.Leaving[v.Name()], func(s *share) { s.voters++ })
	}
	return m
}

func (m *majority) count(leaves bool, with func(*share)) {
	with(&m.all)
	if !leaves {
		with(&m.staying)
	}
}

// noteSelf records whether this node has the blob.
func (m *majority) noteSelf(p *Peers, have bool) {
	if p.Voter {
		m.note(p.Leaves, have)
	}
}

// note records whether a voter has the blob.
func (m *majority) note(leaves, have bool) {
	m.count(leaves, func(s *share) {
		if have {
			s.have++
		} else {
			s.failed++
		}
	})
}

// missing is how many further voters must have the blob, those that stay first.
func (m *majority) missing() int { return max(m.all.missing(), m.staying.missing()) }

func (s share) missing() int { return max(0, s.voters/2+1-s.have) }

func (m *majority) reached() bool { return m.all.majority() && m.staying.majority() }
func (m *majority) lost() bool    { return m.all.lost() || m.staying.lost() }

// How often a blob is sent again after the members changed under it, and how long this node may take to hear of the
// change.
const (
	changeTries = 40
	changeWait  = 50 * time.Millisecond
)

// asMembersChange does something again while the members change under it.
func asMembersChange(ctx context.Context, do func() error) error {
	for try := 1; ; try++ {
		err := do()
		if !errors.Is(err, ErrMembersChanged) || try == changeTries || !pace.Sleep(ctx, changeWait) {
			return err
		}
	}
}

// tooFew is ErrNoMajority, with what the peers said that failed. None need have: where all coordinators leave, nobody
// is asked.
func tooFew(failed []error) error {
	if len(failed) == 0 {
		return ErrNoMajority
	}
	return fmt.Errorf("%w: %w", ErrNoMajority, errors.Join(failed...))
}
