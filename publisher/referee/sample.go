package referee

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/singleflight"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/local"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// Reasons why a sample ends early.
var (
	errOutOfTime  = errors.New("the time for the default sample ran out")
	errOtherClass = errors.New("a result differs on this machine, but it came from another kind of CPU, which may be the cause")
	errUnstable   = errors.New("its program is not deterministic: repeated runs on this machine gave different results")
	errTooSlow    = errors.New("a task exceeds its limits on this machine")
)

// sampler draws and compares the samples of one level.
type sampler struct {
	*job
	level   uint8
	failed  validation.Round   // how many samples have failed, as the cluster says, including other referees'
	running singleflight.Group // so that precompute and compare share a task that is running
	ahead   func()             // stops precompute, if that has started

	claimed map[uint64]result // the cluster's results for the drawn tasks
	below   map[uint64]result // the results that a reduction's drawn tasks read
}

// draw returns the tasks of a round's sample, in the order drawn.
func (s *sampler) draw(round validation.Round) (tasks []uint64) {
	random := rand.New(rand.NewChaCha8(task.Sum(append([]byte{s.level, byte(round)}, s.record.Seed[:]...))))
	size := s.size(s.job, s.level, round)
	for i := range validation.Draw(s.spec.Count(s.level), random.Uint64N) {
		if uint64(len(tasks)) == size {
			break
		}
		tasks = append(tasks, i)
	}
	return tasks
}

// each calls fn for all places in a list of tasks, starting them in order.
func (s *sampler) each(tasks int, fn func(place int)) {
	var g errgroup.Group
	g.SetLimit(max(1, s.Cores/s.spec.Setup.Cores()))
	for place := range tasks {
		g.Go(func() error { fn(place); return nil })
	}
	_ = g.Wait() // fn reports its own errors
}

// nextRound returns the round for results that no draw has met yet.
func (s *sampler) nextRound() validation.Round {
	x := s.state(s.level)
	if !x.Root.IsZero() {
		x.Round++
	}
	return max(x.Round, min(s.failed, validation.LastRound))
}

// precompute computes the next sample while the volunteers are still working.
func (s *sampler) precompute(ctx context.Context) {
	if s.level > 0 || s.spec.Prove != nil { // these need the volunteers' results
		return
	}
	tasks := s.draw(s.nextRound())
	s.each(len(tasks), func(place int) { _, _ = s.own(ctx, tasks[place]) }) // compare will meet any error again
}

// own returns this machine's result for a task. At level 0, it computes each task only once.
func (s *sampler) own(ctx context.Context, i uint64) (own, error) {
	if s.level > 0 {
		return s.compute(ctx, s.level, i, s.below)
	}
	got, err, _ := s.running.Do(strconv.FormatUint(i, 10), func() (any, error) {
		s.mu.Lock()
		got, known := s.record.level(0).Own[i]
		s.mu.Unlock()
		if known {
			return got, nil
		}
		got, err := s.compute(ctx, 0, i, nil)
		if err == nil && got.Exit != task.ExitFailed {
			s.edit(0, false, func(x *levelRecord) { x.Own[i] = got })
		}
		return got, err
	})
	return got.(own), err
}

// fix reads the level's results, and records which round's draw meets them. Results that differ from those of the last
// round begin a new round. It returns the tasks that had wrong results before, and the draw.
func (s *sampler) fix(ctx context.Context) (suspects, drawn []uint64, err error) {
	was, next := s.state(s.level), s.nextRound()
	wanted := map[uint64]bool{}
	for _, i := range slices.Concat(was.Suspects, s.draw(was.Round), s.draw(next)) {
		wanted[i] = true
	}
	examiner, _ := s.spec.Examiner()
	var root, below task.Digest
	root, s.claimed, err = s.readLevel(ctx, s.level, !examiner.IsZero(), func(i uint64) bool { return wanted[i] })
	if s.level > 0 && err == nil {
		below, s.below, err = s.readLevel(ctx, s.level-1, true, func(i uint64) bool { return wanted[i/uint64(s.spec.Reduce.FanIn)] })
	}
	if err != nil {
		return nil, nil, err
	}
	s.edit(s.level, true, func(x *levelRecord) {
		if x.Root == root && x.Below == below {
			return
		}
		*x = levelRecord{Round: next, Root: root, Below: below, Suspects: x.Suspects, Own: x.Own}
	})
	return was.Suspects, s.draw(s.state(s.level).Round), nil
}

// sample compares a sample with the level's results, and records the outcome. Tasks run until timed ends. A mismatch is
// then confirmed, however long the first confirmation takes.
func (s *sampler) sample(ctx, timed context.Context) (levelRecord, error) {
	suspects, drawn, err := s.fix(ctx)
	if x := s.state(s.level); err != nil || s.ended(x) {
		return x, err
	}
	tasks := slices.Concat(suspects, drawn)
	differs, unfinished := make([]bool, len(tasks)), make([]error, len(tasks))
	var done atomic.Uint64
	s.each(len(tasks), func(place int) {
		differs[place], unfinished[place] = s.differs(timed, tasks[place])
		s.progress(done.Add(1), uint64(len(tasks)))
	})
	defer s.progress(0, 0)
	var differing []uint64
	var why error
	matched := 0
	for place, i := range tasks {
		why = cmp.Or(why, unfinished[place])
		if differs[place] && len(differing) < protocol.MaxRulings && !slices.Contains(differing, i) {
			differing = append(differing, i)
		} else if why == nil && place >= len(suspects) {
			matched++
		}
	}
	wrong, doubt := s.confirm(ctx, differing)
	if len(differing) > 0 {
		matched, why = 0, doubt
	}
	if ctx.Err() != nil {
		return levelRecord{}, ctx.Err()
	}
	if errors.Is(why, context.DeadlineExceeded) || errors.Is(why, context.Canceled) {
		why = errOutOfTime
	}
	s.edit(s.level, true, func(x *levelRecord) {
		x.Sample, x.Wanted, x.Wrong, x.Why = uint64(matched), uint64(len(drawn)), wrong, ""
		for _, m := range wrong {
			if !slices.Contains(x.Suspects, m.Index) {
				x.Suspects = append(x.Suspects, m.Index)
			}
		}
		if why != nil {
			x.Why = why.Error()
		}
		if why != nil && !slices.Contains([]error{errOutOfTime, errOtherClass, errTooSlow, errUnstable}, why) {
			x.Wanted = 0 // the cause may pass, so the next command tries again
		}
	})
	return s.state(s.level), nil
}

// ended reports whether a stored sample answers what the user has asked for.
func (s *sampler) ended(x levelRecord) bool {
	return len(x.Wrong) > 0 || x.Wanted > 0 && (!s.patient() || x.Sample >= s.size(s.job, s.level, x.Round))
}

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

// confirm repeats the tasks whose results differ, and returns the mismatches that stand. If none does, it says why.
func (s *sampler) confirm(ctx context.Context, tasks []uint64) (wrong []Mismatch, doubt error) {
	began := time.Now()
	found, doubts := make([]Mismatch, len(tasks)), make([]error, len(tasks))
	var confirmed atomic.Bool
	s.each(len(tasks), func(place int) {
		doubts[place] = errOutOfTime
		if !confirmed.Load() || time.Since(began) < leastBudget {
			found[place], doubts[place] = s.mismatch(ctx, tasks[place])
			confirmed.CompareAndSwap(false, doubts[place] != errOtherClass)
		}
	})
	if slices.Contains(doubts, errUnstable) {
		return nil, errUnstable
	}
	for place, m := range found {
		if doubts[place] == nil {
			wrong = append(wrong, m)
		}
	}
	slices.SortFunc(wrong, func(a, b Mismatch) int { return cmp.Compare(a.Index, b.Index) })
	if len(wrong) > 0 {
		return wrong, nil
	}
	return nil, cmp.Or(doubts...)
}

// mismatch confirms that the cluster's result for a task is wrong.
func (s *sampler) mismatch(ctx context.Context, i uint64) (Mismatch, error) {
	claimed := s.claimed[i]
	accounts, cpus := s.returnedBy(ctx, s.level, i)
	m := Mismatch{Job: s.id, Level: s.level, Index: i, Accounts: accounts, Failed: s.gaveUp(s.level, claimed.Exit)}
	m.Ruling = protocol.Ruling{Index: i, Outcome: claimed.Outcome, Rejects: true}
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

// repeat computes a task again, and returns errUnstable unless the result is the same. A native program may depend on
// chance, so it runs for a few seconds. It may also depend on the date, so the first task ever drawn is repeated too.
func (s *sampler) repeat(ctx context.Context, i uint64, below map[uint64]result, first own) error {
	err := s.reproduce(ctx, i, below, first)
	if !s.native(s.level) {
		return err
	}
	for runs, began := 1, time.Now(); err == nil && (runs < 5 || time.Since(began) < 3*time.Second); runs++ {
		err = s.reproduce(ctx, i, below, first)
	}
	if err != nil || s.level > 0 || s.spec.Prove != nil {
		return err
	}
	i = s.draw(0)[0]
	if first, err = s.own(ctx, i); err != nil {
		return err
	}
	return s.reproduce(ctx, i, nil, first)
}

func (s *sampler) reproduce(ctx context.Context, i uint64, below map[uint64]result, first own) error {
	again, err := s.compute(ctx, s.level, i, below)
	if err != nil || again.Exit == task.ExitFailed || first.Exit == task.ExitFailed {
		return cmp.Or(err, errTooSlow)
	}
	if same, err := s.equal(ctx, i, again.result(), first.result()); !same {
		return cmp.Or(err, errUnstable)
	}
	return nil
}
