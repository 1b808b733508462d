package referee

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// comparison recomputes the pieces of one sample, and compares them with the cluster's results.
type comparison struct {
	*sampler
	until time.Time // after which only the required pieces begin

	split  sync.Map // of task number to a function that returns its claimed answers
	drafts sync.Map // of the places that are yet to be computed to strings

	mu        sync.Mutex // guards what follows
	differing []place    // at most one in each task
	failure   error
	done      uint64 // units
}

// run compares all required pieces, and then the optional ones for as long as there is time. It returns how many of
// the optional units count. Once the sample has failed, no piece is required any more.
func (c *comparison) run(ctx context.Context, required, optional [][]place) (extra int, _ error) {
	defer inBackground(ctx, c.progress(required, optional))()
	pieces := slices.Concat(required, optional)
	for _, p := range slices.Concat(pieces...) {
		if c.units.name == unitRequest && !c.known(p) {
			c.drafts.Store(p, noDraft)
		}
	}
	skipped := make([]bool, len(pieces))
	c.each(len(pieces), func(k int) {
		_, begun := c.begun.Load(pieces[k][0])
		skipped[k] = !begun && !c.knowsAll(pieces[k]) && c.outOfTime(k < len(required))
		if skipped[k] {
			return
		}
		err := c.compare(ctx, pieces[k])
		c.mu.Lock()
		defer c.mu.Unlock()
		c.failure = cmp.Or(c.failure, err)
		c.done += c.count(pieces[k])
	})
	for k := len(required); k < len(pieces) && !skipped[k]; k++ {
		extra += len(pieces[k])
	}
	return extra, c.failure
}

func (c *comparison) outOfTime(required bool) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.failure != nil || (!required || len(c.differing) > 0) && !time.Now().Before(c.until)
}

// compare notes the tasks of a piece whose results differ from this machine's.
func (c *comparison) compare(ctx context.Context, piece []place) error {
	if piece[0].part != whole {
		if err := c.learn(ctx, piece, c.draftsFor); err != nil {
			return err
		}
	}
	for _, p := range piece {
		confirmed, err := c.confirms(ctx, p)
		if err != nil {
			return err
		}
		hasTask := c.known(place{p.task, whole})
		differs := c.byRequest() && c.known(p) && !hasTask
		if confirmed || !differs && !hasTask && c.outOfTime(true) {
			continue
		}
		if !differs {
			p.part = whole
			differs, err = c.differs(ctx, p.task)
			if err != nil {
				return err
			}
		}
		c.mu.Lock()
		isNew := !slices.ContainsFunc(c.differing, func(other place) bool { return other.task == p.task })
		if differs && isNew && len(c.differing) < protocol.MaxRulings {
			c.differing = append(c.differing, p)
		}
		c.mu.Unlock()
	}
	return nil
}

// claims returns the digests of a task's claimed answers, and keeps the drafts that will be needed.
func (c *comparison) claims(ctx context.Context, i uint64) ([]task.Digest, error) {
	split, _ := c.split.LoadOrStore(i, sync.OnceValues(func() ([]task.Digest, error) {
		return c.answers(ctx, c.claimed[i], c.partsOf(i), func(p place, line []byte) {
			if _, needed := c.drafts.Load(p); needed && len(line) <= maxDraft {
				c.drafts.Store(p, string(line))
			}
		})
	}))
	return split.(func() ([]task.Digest, error))()
}

// draftsFor returns a line for each of some requests, and nothing for calls.
func (c *comparison) draftsFor(ctx context.Context, parts []place) (text []byte) {
	if c.units.name != unitRequest {
		return nil
	}
	for _, p := range parts {
		_, _ = c.claims(ctx, p.task) // confirms meets any error again
		stored, _ := c.drafts.LoadAndDelete(p)
		line, _ := stored.(string)
		text = append(text, cmp.Or(line, noDraft)...)
	}
	return text
}

// confirms reports whether a place is right without a look at its whole task.
func (c *comparison) confirms(ctx context.Context, p place) (bool, error) {
	claimed := c.claimed[p.task]
	if c.retried(claimed) || c.unanswered(p) {
		return true, nil
	}
	if p.part == whole || c.known(place{p.task, whole}) {
		return false, nil
	}
	answers, err := c.claims(ctx, p.task)
	if answers == nil { // a task that failed has no answers that could be wrong, so its first unit stands for it
		return claimed.Exit != 0 && p.part > 0, err
	}
	c.job.mu.Lock()
	defer c.job.mu.Unlock()
	return c.record.level(0).Parts[p.String()] == answers[p.part], nil
}

// retried reports whether a task was retried by a later job of its sweep, or else shows as failed.
func (s *sampler) retried(r result) bool { return s.superseded && s.gaveUp(s.level, r.Exit) }

// count returns the number of units in some pieces.
func (s *sampler) count(pieces ...[]place) (n uint64) {
	for _, p := range slices.Concat(pieces...) {
		n += s.units.size(p)
	}
	return n
}

// known reports whether the record has this machine's result for a place.
func (s *sampler) known(p place) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	x := s.record.level(s.level)
	_, hasTask := x.Own[p.task]
	_, hasPart := x.Parts[p.String()]
	return hasTask || hasPart
}

func (s *sampler) knowsAll(piece []place) bool {
	return !slices.ContainsFunc(piece, func(p place) bool { return !s.known(p) })
}

// learn computes and records those places of a piece that the record lacks. drafts may be nil.
func (s *sampler) learn(ctx context.Context, piece []place, drafts func(context.Context, []place) []byte) error {
	if piece[0].part == whole {
		_, err := s.own(ctx, piece[0].task)
		return err
	}
	_, err, _ := s.running.Do(fmt.Sprint(piece), func() (any, error) {
		parts := slices.DeleteFunc(slices.Clone(piece), s.known)
		if len(parts) == 0 {
			return nil, nil
		}
		var text []byte
		if drafts != nil {
			text = drafts(ctx, parts)
		}
		err := s.learnParts(ctx, parts, text)
		for _, p := range parts {
			if err == nil && s.byRequest() && !s.known(p) { // a draft, or another request, may have stopped the run
				err = s.learnParts(ctx, []place{p}, nil)
			}
		}
		return nil, err
	})
	return err
}

func (s *sampler) learnParts(ctx context.Context, parts []place, drafts []byte) error {
	answers, err := s.computeParts(ctx, parts, drafts)
	s.edit(0, false, func(x *levelRecord) {
		for k, answer := range answers {
			x.Parts[parts[k].String()] = answer
		}
	})
	return err
}

// own returns this machine's result for a task. At level 0, it computes each task only once.
func (s *sampler) own(ctx context.Context, i uint64) (own, error) {
	if s.level > 0 {
		return s.compute(ctx, s.level, i, s.below, 0)
	}
	got, err, _ := s.running.Do(fmt.Sprint(i), func() (any, error) {
		s.mu.Lock()
		got, known := s.record.level(0).Own[i]
		s.mu.Unlock()
		if known {
			return got, nil
		}
		got, err := s.compute(ctx, 0, i, nil, 0)
		if err == nil && got.Exit != task.ExitFailed {
			s.edit(0, false, func(x *levelRecord) { x.Own[i] = got })
		}
		return got, err
	})
	return got.(own), err
}

// How soon and how often a long sample says how far it is.
const (
	firstProgress = 5 * time.Second
	progressEvery = 15 * time.Second
)

const instructionsPerNanosecond = 4 // on one core, for the first estimate

// progress returns a function that tells the user how far the comparison is, until its context ends.
func (c *comparison) progress(required, optional [][]place) func(context.Context) {
	least, all := c.count(required...), min(c.units.count, c.count(required...)+c.count(optional...))
	var cached, work uint64
	for _, piece := range slices.Concat(required, optional) {
		if c.knowsAll(piece) {
			cached += c.count(piece)
		}
		for _, p := range piece {
			work += c.claimed[p.task].work / max(1, c.units.size(place{p.task, whole})) * c.units.size(p)
		}
	}
	each := time.Duration(work / max(1, all) / uint64(c.parallel()))
	if !c.native(c.level) {
		each /= instructionsPerNanosecond
	}
	return func(ctx context.Context) {
		began := time.Now()
		for pause := firstProgress; pace.Sleep(ctx, pause); pause = max(progressEvery, time.Since(began)/5) {
			c.mu.Lock()
			done := min(all, max(c.done, cached))
			c.mu.Unlock()
			if done > cached {
				each = time.Since(began) / time.Duration(done-cached)
			}
			left := max(each*time.Duration(least-min(least, done)), min(each*time.Duration(all-done), time.Until(c.until)), time.Second)
			if done == cached { // the first tasks have been running all along
				left = max(left-time.Since(began), time.Since(began)/4)
			}
			c.Say("Checking job %s on this machine: %s of up to %s %ss are recomputed, with about %s left.",
				c.id, quantity.Grouped(done), quantity.Grouped(all), cmp.Or(c.units.name, "task"), quantity.DurationText(left.Round(time.Second)))
		}
	}
}
