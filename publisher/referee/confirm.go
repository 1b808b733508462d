package referee

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/local"
	"github.com/sheafgrid/sheaf/task"
)

// lasting is a reason why a sample proves nothing, and would prove nothing if it were repeated.
type lasting string

func (l lasting) Error() string { return string(l) }

var (
	errOtherClass error = lasting("a result differs on this machine, but it came from another kind of CPU, which may be the cause. If small differences are expected, set a tolerance with compare in the job file")
	errUnstable   error = lasting("the program is not deterministic: repeated or resumed runs on this machine gave different results. Find the cause with sheaf app check")
	errTooSlow    error = lasting("a task exceeds its limits on this machine. Try again on a faster one")

	errOutOfTime = errors.New("the time ran out")
)

// differs reports whether the cluster's result for a task differs from this machine's, or fails its proof.
func (s *sampler) differs(ctx context.Context, i uint64) (bool, error) {
	claimed, proved := s.claimed[i], s.level == 0 && s.spec.Prove != nil
	if proved && claimed.Exit == 0 {
		holds, err := s.examine(ctx, i, claimed)
		return !holds && err == nil, err
	}
	got, err := s.own(ctx, i)
	switch {
	case err != nil:
		return false, err
	case s.gaveUp(s.level, claimed.Exit) && got.Exit == 0 && proved:
		holds, err := s.examine(ctx, i, got.result())
		return holds && err == nil, err
	case s.gaveUp(s.level, claimed.Exit):
		return got.Exit == 0, nil
	case got.Exit == task.ExitFailed:
		return false, errTooSlow
	}
	same, err := s.equal(ctx, i, claimed, got.result())
	return !same && err == nil, err
}

// confirm repeats the places that differ, and returns the mismatches that stand. If none does, it says why. Once
// the time is up, it repeats only those that can convict another account.
func (s *sampler) confirm(ctx context.Context, differing []place) (wrong []Mismatch, doubt error) {
	began := time.Now()
	found, doubts := make([]Mismatch, len(differing)), make([]error, len(differing))
	var caught sync.Map // has each account with a mismatch that was repeated, and "" after the first
	isNew := func(account string) bool {
		_, known := caught.Load(account)
		return !known
	}
	s.each(len(differing), func(k int) {
		accounts, cpus := s.returnedBy(ctx, s.level, differing[k].task)
		names := append([]string{""}, accounts...)
		if time.Since(began) > leastBudget && !slices.ContainsFunc(names, isNew) {
			doubts[k] = errOutOfTime
			return
		}
		found[k], doubts[k] = s.mismatch(ctx, differing[k], cpus)
		found[k].Accounts = accounts
		for _, name := range names {
			if doubts[k] != errOtherClass {
				caught.Store(name, true)
			}
		}
	})
	if slices.Contains(doubts, errUnstable) {
		return nil, errUnstable
	}
	for k, m := range found {
		if doubts[k] == nil {
			wrong = append(wrong, m)
		}
	}
	slices.SortFunc(wrong, func(a, b Mismatch) int { return cmp.Compare(a.Index, b.Index) })
	if len(wrong) > 0 {
		return wrong, nil
	}
	return nil, cmp.Or(doubts...)
}

// mismatch confirms that the cluster's result for a task, which came from some classes of CPUs, is wrong.
func (s *sampler) mismatch(ctx context.Context, p place, cpus []string) (Mismatch, error) {
	i := p.task
	claimed := s.claimed[i]
	m := Mismatch{Job: s.id, Level: s.level, Index: i, Failed: s.gaveUp(s.level, claimed.Exit)}
	m.Ruling = protocol.Ruling{Index: i, Outcome: claimed.Outcome, Rejects: true}
	if p.part != whole {
		return m, s.confirmRequest(ctx, p)
	}
	if s.level == 0 && s.spec.Prove != nil && claimed.Exit == 0 {
		differs, err := s.differs(ctx, i)
		if !differs {
			return m, cmp.Or(err, errUnstable)
		}
		return m, nil
	}
	got, err := s.own(ctx, i)
	if err != nil {
		return m, fmt.Errorf("task %d: %w", i, err)
	}
	if s.spec.Compare == nil || got.Exit != claimed.Exit { // no program has rejected it
		m.Ruling = protocol.Ruling{Index: i, Outcome: got.Outcome, Work: got.Work}
		if s.native(s.level) && s.spec.BOINCOf(s.level) == nil && !m.Failed && !slices.Contains(cpus, local.Class().CPU) {
			return m, errOtherClass
		}
	}
	return m, s.repeat(ctx, i, s.below, got)
}

// repeat computes a task again, and returns errUnstable unless the result is the same. WebAssembly resumes exactly, but a
// native program may not, so each run is interrupted at another point, as it may have been on a volunteer's machine. It may
// depend on chance, so it runs for a few seconds. It may also depend on the date, so the first task ever drawn is repeated too.
func (s *sampler) repeat(ctx context.Context, i uint64, below map[uint64]result, first own) error {
	if !s.native(s.level) {
		return s.reproduce(ctx, i, below, first, 0)
	}
	const leastRuns = 5
	began := time.Now()
	err := s.reproduce(ctx, i, below, first, max(1, time.Duration(first.Work/4)))
	step := time.Since(began) / leastRuns // on a busy machine, the CPU time would cover only the task's beginning
	for runs := 1; err == nil && (runs < leastRuns || time.Since(began) < 3*time.Second); runs++ {
		err = s.reproduce(ctx, i, below, first, step*time.Duration(runs%leastRuns))
	}
	if err != nil || s.level > 0 || s.spec.Prove != nil || s.units.count == 0 {
		return err
	}
	i = s.units.at(s.random(0, "").Uint64N(s.units.count)).task
	if first, err = s.own(ctx, i); err != nil {
		return err
	}
	return s.reproduce(ctx, i, nil, first, 0)
}

func (s *sampler) reproduce(ctx context.Context, i uint64, below map[uint64]result, first own, interrupt time.Duration) error {
	again, err := s.compute(ctx, s.level, i, below, interrupt)
	if err != nil || again.Exit == task.ExitFailed || first.Exit == task.ExitFailed {
		return cmp.Or(err, errTooSlow)
	}
	if same, err := s.equal(ctx, i, again.result(), first.result()); !same {
		return cmp.Or(err, errUnstable)
	}
	return nil
}
