package blobs

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/inventory"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

// Replica is a node's copy of the state.
type Replica interface {
	inventory.Node
	Serving() bool // the node leads
}

// Audit keeps the set of lost blobs up to date until ctx ends. It keeps asking the peers for each of them. It also walks
// the blobs that the state needs, at rate bytes a second: at the start, daily, and while any blob is suspect or lost.
// And it keeps fetching the outputs that this node has missed. current reports whether the replica has caught up.
func (s *Store) Audit(ctx context.Context, node Replica, current func() bool, rate int64) error {
	full := &audit{Store: s, node: node, pacer: pace.New(rate), suspects: map[blobKey]bool{}}
	quick := &audit{Store: s, node: node, pacer: pace.New(rate), publicOnly: true}
	jobs := &audit{Store: s, node: node, pacer: pace.New(rate)}
	unsealed := &audit{Store: s, node: node, pacer: pace.New(rate)}
	ready := func() bool {
		peers, err := s.peers()
		return err == nil && peers.Voter && current()
	}
	lossesChanged := changes(s.Lost)
	return pace.Together(ctx,
		leisurely(time.Hour, changes(func() []task.NodeID { return s.answering(ctx) }), s.retryLost),
		leisurely(time.Minute, changes(s.Lost), func(ctx context.Context) {
			jobs.dropForgotten()
			jobs.findStarved(ctx)
		}),
		leisurely(time.Minute, func() bool { return false }, unsealed.refill),
		leisurely(0, func() bool { return full.admitSuspects(ctx) || lossesChanged() }, func(ctx context.Context) {
			if ready() {
				full.round(ctx)
			}
		}),
		leisurely(time.Minute, changes(s.Lost), func(ctx context.Context) {
			if ready() && s.losses.missed.Swap(false) && !quick.walk(ctx) {
				s.losses.missed.Store(true)
			}
		}))
}

// leisurely repeats some work at most every second. It pauses for ten times as long as the work took, and doubles the
// pause up to a thousand times as long, or the limit. It starts afresh as soon as there is news.
func leisurely(limit time.Duration, news func() bool, work func(context.Context)) pace.Loop {
	return func(ctx context.Context) error {
		var began time.Time
		var pause time.Duration
		for pace.Sleep(ctx, time.Second) {
			if news() {
				pause = 0
			}
			if time.Since(began) >= pause {
				began = time.Now()
				work(ctx)
				took := time.Since(began)
				pause = max(10*took, min(2*pause, 1000*took, limit))
			}
		}
		return nil
	}
}

// changes returns a function that reports whether a list has changed since its last call.
func changes[T comparable](list func() []T) func() bool {
	var known []T
	return func() bool {
		before := known
		known = list()
		return !slices.Equal(before, known)
	}
}

// answering returns the peers that answer, if anything is lost: one that returns may have a good copy.
func (s *Store) answering(ctx context.Context) (names []task.NodeID) {
	if len(s.Lost()) == 0 {
		return nil
	}
	peers, _ := s.peers() // none, if they are unknown
	for _, p := range peers.Voters {
		probe, cancel := context.WithTimeout(ctx, 2*time.Second)
		_, _, err := p.Get(probe, Outputs, task.Digest{}, 0) // no blob has this digest
		cancel()
		if errors.Is(err, storage.ErrNotFound) {
			names = append(names, p.Name())
		}
	}
	return names
}

func (s *Store) retryLost(ctx context.Context) {
	for _, l := range s.Lost() {
		if s.mend(ctx, keyOf(l)) == nil {
			s.dropLoss(keyOf(l))
		}
	}
}

// mend replaces this node's copy of a blob with a peer's, unless it is good.
func (s *Store) mend(ctx context.Context, blob blobKey) error {
	err := s.verify(ctx, blob)
	if storage.IsMissingOrDamaged(err) {
		return s.fetch(ctx, blob, fetchOptions{replace: true})
	}
	return err
}

// audit mends what this node lacks, and finds out what each lost blob is needed for.
type audit struct {
	*Store
	node       Replica
	pacer      *pace.Pacer
	publicOnly bool // skip outputs, and read no sheaves

	due      time.Time        // of the next walk, if nothing is suspect or lost
	suspects map[blobKey]bool // are read in full, whereas other blobs only have to be present
	named    map[blobKey]bool // the losses that this walk has met
	failed   error            // why this walk could not check some blob
}

// admitSuspects takes over the blobs that readers could not find, and reports whether any of them is new.
func (a *audit) admitSuspects(ctx context.Context) bool {
	before := len(a.suspects)
	for range len(a.losses.suspects) {
		blob := <-a.losses.suspects
		if len(a.suspects) < maxLost && !a.suspects[blob] && !a.isLost(blob) && a.verify(ctx, blob) != nil {
			a.suspects[blob] = true
		}
	}
	return len(a.suspects) > before
}

// dropForgotten removes the results of forgotten jobs from the losses, without waiting for a walk. They stay suspect, so
// the next walk lists any that another job needs.
func (a *audit) dropForgotten() {
	for _, l := range a.Lost() {
		if a.forgotten(l.Job) {
			a.dropLoss(keyOf(l))
			a.suspect(keyOf(l))
		}
	}
}

// forgotten reports whether a job is forgotten. The zero ID names no job.
func (a *audit) forgotten(job task.JobID) (is bool) {
	a.node.View(func(s *state.State) {
		if n, ok := s.JobByID(job); ok {
			is = s.Forgotten(n)
		} else {
			_, is = s.Archive.Find(job)
		}
	})
	return is
}

func (a *audit) round(ctx context.Context) {
	before := a.Lost()
	// A blob that was repaired since the last walk may name further ones.
	if len(a.suspects)+len(before)+len(a.named) == 0 && time.Now().Before(a.due) {
		return
	}
	if !a.walk(ctx) {
		return
	}
	a.due = time.Now().Add(24 * time.Hour)
	clear(a.suspects)
	a.editLost(func(list []protocol.Loss) []protocol.Loss {
		return slices.DeleteFunc(list, func(l protocol.Loss) bool { return !a.named[keyOf(l)] && slices.Contains(before, l) })
	})
}

// walk visits every needed blob, and reports whether it could check them all.
func (a *audit) walk(ctx context.Context) bool {
	a.named, a.failed = map[blobKey]bool{}, nil
	err := inventory.WalkLive(ctx, a.node, inventory.Visitor(a.visit))
	if err = cmp.Or(err, a.failed); err != nil {
		a.log.Debug("the search for lost blobs is incomplete", "error", err)
	}
	return err == nil
}

// visit mends a blob or records its loss. If the blob is here, and fn is not nil, fn reads it.
func (a *audit) visit(ctx context.Context, n inventory.Needed, fn func(io.Reader) error) error {
	blob := blobKey{Area(n.Area.String()), n.Digest}
	if n.Spent || a.named[blob] || a.publicOnly && blob.area != Public {
		return nil
	}
	if a.publicOnly && n.Digest == n.Of.Sheaf {
		fn = nil
	}
	err := storage.ErrNotFound
	if !a.isLost(blob) {
		err = a.mendAndRead(ctx, blob, n, fn)
	}
	switch {
	case errors.Is(err, storage.ErrNoSpace): // a peer has it
	case !storage.IsMissingOrDamaged(err):
		a.failed = cmp.Or(a.failed, err)
	case !a.packed(n) && !a.forgotten(n.Of.Job) && len(a.named) < maxLost:
		a.named[blob] = true
		a.addLoss(protocol.Loss{
			Area: string(blob.area), Digest: n.Digest, For: n.For,
			Job: n.Of.Job, Level: n.Of.Level, Task: n.Of.Task, Sheaf: n.Of.Sheaf, Pack: n.Of.Pack,
		})
	}
	return ctx.Err()
}

func (a *audit) mendAndRead(ctx context.Context, blob blobKey, n inventory.Needed, fn func(io.Reader) error) error {
	has, err := a.local[blob.area].Has(ctx, blob.digest)
	if err == nil && (!has || a.suspects[blob]) {
		if n.Stage != 0 && !a.node.Serving() && !a.suspects[blob] || a.packed(n) {
			return nil // only a majority is sure to have the outputs of an unsealed chunk, so the leader checks those
		}
		if err = a.mend(ctx, blob); err == nil {
			err = a.pacer.Wait(ctx, int(max(n.Size, 0)))
		}
	}
	if err != nil || fn == nil {
		return err
	}
	b, err := a.In(blob.area).Open(ctx, blob.digest)
	if err != nil {
		return err
	}
	defer b.Close()
	return errors.Join(fn(io.NewSectionReader(b, 0, b.Size())), a.pacer.Wait(ctx, int(b.Size())))
}

// packed reports whether an output's chunk was sealed since the walk looked at it.
func (a *audit) packed(n inventory.Needed) (gone bool) {
	a.node.View(func(s *state.State) { gone = n.Stage != 0 && s.Work.OutputGroupGone(n.Group()) })
	return gone
}
