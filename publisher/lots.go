package publisher

import (
	"errors"
	"fmt"

	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/sheaves"
	"github.com/sheafgrid/sheaf/validation"
)

// Lots draws the lots of jobs with a bound again: by them it was decided which results others had to confirm.
type Lots struct {
	Drawn   uint64 // lots that were drawn again
	Waiting uint64 // that cannot be, as yet
	Checked uint64 // accepted results that others confirmed, or that were settled

	keys map[uint32]*validation.Lots // of the epochs whose keys are public
}

// Add adds the key of an epoch.
func (l *Lots) Add(epoch uint32, key task.Digest) {
	if l.keys == nil {
		l.keys = map[uint32]*validation.Lots{}
	}
	l.keys[epoch] = validation.NewLots(key[:])
}

// Check draws the lot of one task's result. It is an error if the result should have been confirmed by others, and was
// not. A rate is only ever raised while a result is not final, so the last one, which the sheaf has, says all.
func (l *Lots) Check(s *sheaves.Sheaf, i uint64) error {
	t := s.Task(i)
	if t.Fail != 0 {
		return nil // it has no result
	}
	results, agreed, referee := 0, 0, false
	for _, a := range t.Attempts {
		if a.End.HasResult() {
			results++
		}
		if a.End.Right() {
			agreed++
			referee = referee || a.Vote.Epoch == 0
		}
	}
	x := &t.Audit
	if x.Settled && results > 1 || agreed > 1 {
		l.Checked++
	}
	if x.Settled {
		if results < 2 && !referee {
			return errors.New("the result is marked as settled, but no second host returned a result")
		}
		return nil
	}
	if x.First < 1 || x.First > len(t.Attempts) || !t.Attempts[x.First-1].End.Right() || t.Attempts[x.First-1].Vote.Epoch == 0 {
		return errors.New("no spot-check draw was made for its result")
	}
	rate := validation.Rate(x.Rate)
	if least := validation.LeastRate(x.Stratum); rate < least {
		return fmt.Errorf("the spot-check probability was %s, below the minimum of %s", percent(rate), percent(least))
	}
	first := &t.Attempts[x.First-1]
	key := l.keys[first.Vote.Epoch]
	if key == nil {
		l.Waiting++
		return nil
	}
	l.Drawn++
	lot := key.Draw(&validation.Entry{
		Job: s.Job, Level: s.Level, Index: i, Attempt: first.ID, Host: s.Hosts[first.Host],
		Exit: first.Result.Exit, Output: first.Result.Output, Nonce: first.Vote.Nonce,
	})
	if need := max(2, int(x.Need)); lot.Check < rate && agreed < need {
		return fmt.Errorf("its result was drawn for a spot check (%s, below %s): %d hosts had to agree on it, but only %d did", percent(lot.Check), percent(rate), need, agreed)
	}
	return nil
}

func percent(r validation.Rate) string {
	return fmt.Sprintf("%.2f %%", 100*float64(r)/float64(validation.Always))
}
