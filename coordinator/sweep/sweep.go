// Package sweep is what the leader does without being asked. It ends attempts whose deadline has passed, gives the last
// tasks of a job to idle machines as well, releases chunks whose tasks are all decided, seals them into sheaves, opens
// the next level of a reduction, moves chains on, has results examined that a program checks or compares, and forgets old sessions
// and jobs whose time is over.
//
// Each round finds its work by reading the state, so a new leader goes on where the last one stopped, and proposes
// commands that Apply checks again. Nothing but memory is kept between rounds.
//
// Run owns seven goroutines: one follows the state as it changes, one seals what is released and bundles the public log,
// one runs examinations, one moves chains on, one searches for results that jobs may reuse, one archives
// forgotten jobs, and one follows the clock.
package sweep

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/archive"
	"github.com/sheafgrid/sheaf/coordinator/dispatch"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

// Node is the replicated state, as sweep uses it.
type Node interface {
	View(fn func(*state.State))
	Changed() <-chan struct{}
	ProposeSoon(ctx context.Context, c state.Command) (state.Result, error) // does not keep c
	Now() task.Millis
}

// Blobs keeps the blobs of one area on a majority of nodes (blobs.Part).
type Blobs interface {
	// ReadAll returns a blob of at most limit bytes.
	ReadAll(ctx context.Context, digest task.Digest, limit int64) ([]byte, error)
	// EachOf calls fn for the blobs that this node keeps in some groups.
	EachOf(ctx context.Context, groups []uint64, fn func(digest task.Digest, body []byte) error) error
	Put(ctx context.Context, digest task.Digest, size int64, r io.Reader) error
	PutBatch(ctx context.Context, small []storage.Small) error
	// Publish makes an output readable for everybody.
	Publish(ctx context.Context, digest task.Digest) error
}

// Sweeper runs the leader's loops.
type Sweeper struct {
	node    Node
	public  Blobs
	outputs Blobs
	archive *archive.Archive
	maker   *dispatch.Tasks
	callers *dispatch.Dispatcher // knows which machines call; nil: nobody knows them
	turn    int                  // of the levels that are looked at for tasks to overtake
	resume  int                  // the place among the active jobs where review goes on looking for stalls
	lenient bool                 // deadlines are suspended; see reprieve
	rounds  pace.Underway        // that may store blobs
	log     *slog.Logger

	unopenable, unrevisable setbacks
}

// New makes a sweeper; nothing runs yet.
func New(node Node, public, outputs Blobs, archive *archive.Archive, maker *dispatch.Tasks, log *slog.Logger) *Sweeper {
	return &Sweeper{
		node: node, public: public, outputs: outputs, archive: archive, maker: maker, log: log,
		unopenable: setbacks{}, unrevisable: setbacks{},
	}
}

// HeedCallers has idle machines compute the last tasks of jobs, too. Without callers known that waits for the
// deadlines.
func (s *Sweeper) HeedCallers(c *dispatch.Dispatcher) { s.callers = c }

// Run runs the loops until ctx ends, which it does when leadership does.
func (s *Sweeper) Run(ctx context.Context) error {
	sealer := &sealing{Sweeper: s}
	err := pace.Together(ctx, s.follow(s.Round), s.follow(sealer.round), s.follow(s.Examine), s.followClock, s.followChains, s.followSearches, s.followForgotten)
	if errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}

// Finish waits until the state shows which blobs the sweeper needs: the current rounds have ended, and forgotten jobs
// have no records left.
func (s *Sweeper) Finish(ctx context.Context) error {
	sealer := &sealing{Sweeper: s, onlyForgotten: true}
	for {
		if more, err := sealer.seal(ctx); !more || err != nil {
			return errors.Join(err, s.rounds.Wait(ctx))
		}
	}
}

// commit puts a command through the log. If Apply rejects it, whatever is still due is found again.
func (s *Sweeper) commit(ctx context.Context, c state.Command) error {
	_, err := s.node.ProposeSoon(ctx, c)
	return err
}

// retryAfter is the pause after a round that failed.
const retryAfter = time.Second

// follow returns a loop that does a round of work whenever something changed, and again while there was something to do.
func (s *Sweeper) follow(round func(context.Context) (busy bool, err error)) pace.Loop {
	return func(ctx context.Context) error {
		for {
			changed := s.node.Changed()
			var retry <-chan time.Time
			end := s.rounds.Begin()
			busy, err := round(ctx)
			end()
			if err != nil && ctx.Err() == nil {
				// A lost leadership ends ctx; anything else (a peer that is down, a full disk) may pass.
				s.log.Warn("the leader's background work failed; retrying", "error", err)
				changed, retry = nil, time.After(retryAfter)
			} else if busy && ctx.Err() == nil {
				continue
			}
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-changed:
			case <-retry:
			}
		}
	}
}

// followClock does what follows from the time, each thing as often as it needs.
func (s *Sweeper) followClock(ctx context.Context) error {
	const step = 500 * time.Millisecond
	chores := []struct {
		every time.Duration
		do    func(context.Context) (busy bool, err error)
	}{
		{step, s.finding(s.expired)},
		{time.Second, s.overtake},
		{time.Second, s.review},
		{time.Second, s.finding(releases)}, // a referee may have stopped calling
		{5 * time.Second, s.closeSilent},
		{time.Second, s.finding(lendersTotals)},
		{10 * time.Second, s.finding(lagging, deserted, jobsToForget)},
		{time.Hour, s.finding(oldSessions, endedHosts)},
	}
	var elapsed time.Duration
	var grace reprieve
	return pace.Every(ctx, step, func() error {
		elapsed += step
		s.lenient = grace.holds(time.Now(), s.full())
		for _, c := range chores {
			if elapsed%c.every != 0 {
				continue
			}
			if _, err := c.do(ctx); err != nil && ctx.Err() == nil {
				s.log.Warn("scheduled maintenance failed; retrying", "error", err)
			}
		}
		return nil
	})
}

// Round does what follows from the state as it is now, but for sealing, examinations, chains and reuse, and reports whether there was
// something to do. It is for who leads without the loops of Run, in a time of his own.
func (s *Sweeper) Round(ctx context.Context) (busy bool, err error) {
	busy, err = s.finding(releases)(ctx)
	if err != nil {
		return busy, err
	}
	opened, err := s.openStages(ctx)
	return busy || opened, err
}

// Tick does, in the same way, what follows from the time.
func (s *Sweeper) Tick(ctx context.Context) error {
	_, err := s.finding(s.expired, lagging, deserted)(ctx)
	if err == nil {
		_, err = s.overtake(ctx)
	}
	if err == nil {
		_, err = s.review(ctx)
	}
	return err
}

// finding is a round that proposes what some functions find in the state, one after the other.
func (s *Sweeper) finding(all ...func(st *state.State, now task.Millis) []state.Command) func(context.Context) (busy bool, err error) {
	return func(ctx context.Context) (busy bool, err error) {
		for _, find := range all {
			var due []state.Command
			now := s.node.Now()
			s.node.View(func(st *state.State) { due = find(st, now) })
			for _, c := range due {
				busy = true
				if err := s.commit(ctx, c); err != nil {
					return busy, err
				}
			}
		}
		return busy, nil
	}
}
