package referee

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/singleflight"

	"github.com/sheafgrid/sheaf/publisher/local"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// sampler draws and compares the samples of one level.
type sampler struct {
	*job
	focus
	level  uint8
	failed validation.Round // how many samples have failed, as the cluster says, including other referees'
	units  units

	running   singleflight.Group // so that precompute and compare share a piece that is running
	begun     sync.Map           // has the first place of each such piece
	comparing atomic.Bool        // ends precompute

	claimed map[uint64]result // the cluster's results for the tasks that may be compared
	below   map[uint64]result // the results that a reduction's drawn tasks read

	inFailedTasks uint64 // requests
}

// focus is how the results are going to be used, which decides what a sample looks at.
type focus struct {
	reader     table.Reader
	read       []uint64 // see lineage.Job
	superseded bool     // likewise
	pooled     bool     // the job shares the sample of a stream
}

// key tells different focuses apart.
func (f focus) key() task.Digest {
	return task.Sum(fmt.Appendln(nil, f.reader.Pattern, f.reader.Lines, f.read, f.superseded, f.pooled))
}

// random returns the secret random numbers for one purpose in a round.
func (s *sampler) random(round validation.Round, purpose string) *rand.Rand {
	return rand.New(rand.NewChaCha8(task.Sum(slices.Concat([]byte{s.level, byte(round)}, s.record.Seed[:], []byte(purpose)))))
}

// size returns how many units the sample of a round has at least, and how many if there is time.
func (s *sampler) size(round validation.Round) (floor, wanted uint64) {
	n := s.units.count
	floor = round.Grown(n, validation.FloorSample(n))
	switch rate := s.state(s.level).Rate; {
	case s.level > 0: // one wrong task spoils a reduction
		floor = min(n, maxHeld/uint64(s.spec.Reduce.FanIn))
	case s.patient():
		floor = round.Grown(n, cmp.Or(s.Sample, s.record.Sample))
		if s.Bound > 0 {
			floor = max(floor, round.SampleFor(n, s.Bound))
		}
		if s.strict {
			floor = max(floor, round.SampleFor(n, s.spec.Check.Bound))
		}
	case s.pooled && rate > 0:
		floor = 0
		for coins := s.random(round, "rate"); n > 0; n-- {
			if coins.Float64() < rate {
				floor++
			}
		}
	case s.spec.Prove != nil:
		return floor, min(n, maxHeld)
	case s.units.name == unitRequest: // a large model would use up any budget before the sample certifies
		floor = round.Grown(n, validation.DefaultSample(n))
	default:
		return floor, round.Grown(n, validation.DefaultSample(n))
	}
	return floor, floor
}

// maxHeld bounds how many lists of outputs are held in memory to check reductions and proofs.
const maxHeld = 1 << 18

// draw returns the sample of a round in the order drawn: its floor, and the rest.
func (s *sampler) draw(round validation.Round) (floor, rest []place) {
	least, wanted := s.size(round)
	var all []place
	for i := range validation.Draw(s.units.count, s.random(round, "").Uint64N) {
		if uint64(len(all)) == wanted {
			break
		}
		all = append(all, s.units.at(i))
	}
	return all[:least:least], all[least:]
}

// parallel returns how many tasks run at a time.
func (j *job) parallel() int {
	n := j.Cores / j.spec.Setup.Cores()
	if room := local.Memory(); room > 0 && j.spec.Limits.Tensors > 0 { // each has its own copy of the model
		n = min(n, int(room/j.spec.Limits.TotalMemory()))
	}
	return max(1, n)
}

// each calls fn for the numbers below n, starting them in order.
func (s *sampler) each(n int, fn func(k int)) {
	var g errgroup.Group
	g.SetLimit(s.parallel())
	for k := range n {
		g.Go(func() error { fn(k); return nil })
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
	if s.level > 0 || s.spec.Prove != nil || s.pooled { // these need the volunteers' results
		return
	}
	floor, rest := s.draw(s.nextRound())
	pieces := append(s.pieces(floor), s.pieces(rest)...)
	s.each(len(pieces), func(k int) {
		if !s.comparing.Load() {
			s.begun.Store(pieces[k][0], true)
			_ = s.learn(ctx, pieces[k], nil) // compare will meet any error again
		}
	})
}

// fix reads the level's results, and records which round's draw meets them. Results that differ from those of the last
// round begin a new round. It keeps the results at the given places too, and returns the tasks that a vote decided.
func (s *sampler) fix(ctx context.Context, keep []place) (voted []place, err error) {
	was, next := s.state(s.level), s.nextRound()
	wanted := map[uint64]bool{}
	for _, round := range []validation.Round{was.Round, next} {
		floor, rest := s.draw(round)
		for _, p := range slices.Concat(keep, floor, rest) {
			wanted[p.task] = true
		}
	}
	examiner, _ := s.spec.Examiner()
	var root, below task.Digest
	var work uint64
	s.inFailedTasks = 0
	root, s.claimed, err = s.readLevel(ctx, s.level, !examiner.IsZero() || s.units.name != "", func(i uint64, r result) bool {
		work += r.work
		if s.byRequest() && r.Exit != 0 && !s.retried(r) {
			s.inFailedTasks += s.units.size(place{i, whole})
		}
		if r.voted && len(voted) < maxVotedTargets {
			voted, wanted[i] = append(voted, place{i, whole}), true
		}
		return wanted[i] || s.pooled
	})
	if s.level > 0 && err == nil {
		below, s.below, err = s.readLevel(ctx, s.level-1, true, func(i uint64, _ result) bool { return wanted[i/uint64(s.spec.Reduce.FanIn)] })
	}
	if err != nil {
		return nil, err
	}
	s.edit(s.level, true, func(x *levelRecord) {
		if x.Root == root && x.Below == below {
			return
		}
		*x = levelRecord{Round: next, Root: root, Below: below, Suspects: x.Suspects, Liars: x.Liars, Own: x.Own, Parts: x.Parts}
		if s.pooled && next == 0 {
			x.Rate = s.Stream.rate(s.units.count, work)
		}
	})
	s.random(s.state(s.level).Round, "votes").Shuffle(len(voted), func(a, b int) { voted[a], voted[b] = voted[b], voted[a] })
	return voted, nil
}

// wholeTasks returns the places of some tasks.
func wholeTasks(tasks []uint64) (places []place) {
	for _, i := range tasks {
		places = append(places, place{i, whole})
	}
	return places
}

// sample compares a sample with the level's results, and records the outcome. The budget limits only what goes beyond
// the floor and the targeted checks.
func (s *sampler) sample(ctx context.Context, b *budget, age task.Millis) (levelRecord, error) {
	s.comparing.Store(true)
	defer s.comparing.Store(false)
	if s.ended(s.state(s.level)) { // unless the results have changed
		_, err := s.fix(ctx, nil)
		if x := s.state(s.level); err != nil || s.ended(x) {
			return x, err
		}
	}
	extremes, err := s.extremes(ctx)
	if err != nil {
		return levelRecord{}, err
	}
	suspects, read := wholeTasks(s.state(s.level).Suspects), wholeTasks(s.focus.read)
	voted, err := s.fix(ctx, slices.Concat(suspects, read, extremes))
	if err != nil {
		return levelRecord{}, err
	}
	x := s.state(s.level)
	floor, rest := s.draw(x.Round)
	wanted := uint64(len(floor) + len(rest))
	if s.Stream != nil && s.level == 0 && wanted > 0 {
		if err := s.Stream.noteDraw(s.id, x.Round); err != nil {
			return levelRecord{}, err
		}
	}
	for _, tasks := range [][]place{suspects, voted, read} {
		s.narrow(ctx, tasks)
	}
	suspects = append(suspects, s.knownRequests(x.Suspects)...)
	targets := s.choose(slices.Concat(voted, read, extremes), slices.Concat(suspects, floor), validation.Targeted(wanted))

	began := time.Now()
	c := comparison{sampler: s, until: began.Add(b.left(age))}
	if x.Wanted > 0 { // only the focus is new, so the sample keeps its size
		c.until = began
	}
	extra, why := c.run(ctx, slices.Concat(s.pieces(suspects), s.pieces(targets), s.pieces(floor)), s.pieces(rest))
	b.spend(time.Since(began))
	wrong, doubt := s.confirm(ctx, c.differing)
	if len(c.differing) > 0 {
		why = doubt
	}
	if ctx.Err() != nil {
		return levelRecord{}, ctx.Err()
	}

	x = levelRecord{Round: x.Round, Root: x.Root, Below: x.Below, Rate: x.Rate, Suspects: x.Suspects, Liars: x.Liars, Own: x.Own, Parts: x.Parts}
	x.Tasks, x.Units, x.Unit = s.units.tasks, s.units.count, s.units.name
	x.Wanted, x.Focus = max(1, wanted), s.key()
	if !s.pooled || s.patient() {
		x.Rate = 0
	}
	switch {
	case len(wrong) > 0:
		x.convict(wrong)
	case why != nil:
		x.Why = why.Error()
		if !errors.As(why, new(lasting)) {
			x.Wanted = 0 // the next command tries again
		}
	default:
		drawn := slices.DeleteFunc(append(floor, rest[:extra]...), s.unanswered)
		x.Sample = s.discounted(x.Round, len(drawn))
		for _, p := range s.choose(targets, drawn, s.units.count) {
			x.Targeted += s.units.size(p)
		}
		x.Targeted = min(x.Targeted, x.Units-x.Sample)
		x.Disputed = uint64(len(s.choose(voted, slices.Concat(suspects, targets, drawn), s.units.count)))
	}
	s.edit(s.level, true, func(stored *levelRecord) { *stored = x })
	return x, nil
}

// ended reports whether a stored sample answers what the user has asked for.
func (s *sampler) ended(x levelRecord) bool {
	switch {
	case len(x.Wrong) > 0:
		return !s.superseded || hasLies(x.Wrong)
	case x.Wanted == 0 || x.Focus != s.key():
		return false
	case !s.patient():
		return true
	}
	if s.units.count == 0 { // the level need not be surveyed for this
		s.units.count = x.Units
	}
	floor, _ := s.size(x.Round)
	return x.Sample >= floor
}

var leastBudget = new(budget).left(0)

// budget is the time that samples may still take beyond their floors, for a job or for all the jobs of a chain.
type budget struct{ spent atomic.Int64 }

func (b *budget) left(age task.Millis) time.Duration {
	return time.Duration(validation.SampleTime(age))*time.Millisecond - time.Duration(b.spent.Load())
}

func (b *budget) spend(d time.Duration) { b.spent.Add(int64(d)) }

// renew grants a new budget, since healing a job is worth more than a quick end.
func (b *budget) renew() { b.spent.Store(0) }
