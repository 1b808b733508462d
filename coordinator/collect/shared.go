package collect

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

// eachChange is what putting a blob aside, or dropping it, costs beside its bytes, in bytes.
const eachChange = 64 << 10

// maxWait is what a blob counts at most for the pace, in bytes: what is in use was found when the round began, and
// should not be too old.
const maxWait = 1 << 30

const (
	// asideLate is how old the stamp of a blob may be when its removal is allowed. A copy takes time.
	asideLate task.Millis = 60 * 60 * 1000

	// asideKept is how old a stamp is when what was put aside is dropped: whoever put the blob, or found it, just
	// before its removal has it for Kept.
	asideKept = Kept + asideLate + task.Millis(storage.AsideWithin/time.Millisecond)
)

// Leader is the consensus node of a SharedCollector.
type Leader interface {
	Node
	// Now is cluster time by the leader's clock.
	Now() task.Millis
	// ServiceTime is the same without outages. Ages and stamps go by it.
	ServiceTime() task.Millis
	// Verify returns nil if this node was the leader at some moment of the call.
	Verify(ctx context.Context) error
}

// SharedConfig is what a SharedCollector is made of.
type SharedConfig struct {
	Node    Leader
	Read    Read
	Public  storage.Shared
	Outputs storage.Shared
	Pace    int64        // bytes a second that a round reads, and copies; 0: without limit
	Alarm   func() error // as in Config
	Logger  *slog.Logger
}

// SharedCollector deletes what nobody refers to from stores that all nodes share. It is the leader's to run.
type SharedCollector struct {
	walk
	reporting
	leader          Leader
	public, outputs storage.Shared
	log             *slog.Logger

	round sync.Mutex // one at a time
	ages  ages
}

// NewShared makes a collector; nothing runs yet.
func NewShared(cfg SharedConfig) *SharedCollector {
	return &SharedCollector{
		walk: newWalk(cfg.Node, cfg.Read, cfg.Pace, cfg.Alarm), leader: cfg.Node, public: cfg.Public, outputs: cfg.Outputs, log: cfg.Logger,
	}
}

// Run does a round every hour, and soon after a job was forgotten, until ctx, which is the leader's term, ends.
func (c *SharedCollector) Run(ctx context.Context) error { return c.repeat(ctx, c.log, c.Round) }

// Round looks once for what nobody refers to.
func (c *SharedCollector) Round(ctx context.Context) error {
	_, err := c.do(ctx, grace{inPlace: Kept})
	return err
}

// grace says which unused blobs a round spares.
type grace struct {
	inPlace task.Millis // how long they stay in their place
	cutoff  task.Millis // those put aside by then are dropped without waiting for asideKept
	pending Pending
}

func (c *SharedCollector) do(ctx context.Context, g grace) (Deleted, error) {
	c.round.Lock()
	defer c.round.Unlock()
	began := time.Now()
	did := Report{Now: c.leader.Now()}
	c.ages.begin()
	err := c.look(ctx, g, &did)
	c.ages.end(err == nil)
	did.Took, did.Failed = time.Since(began), textOf(err)
	c.note(did)
	if did.Aside.Blobs > 0 || did.Gone.Blobs > 0 || did.Broken > 0 {
		c.log.Info("scanned for unreferenced blobs", "put_aside", did.Aside.Blobs, "deleted", did.Gone.Blobs, "bytes", did.Gone.Bytes, "unfinished", did.Broken)
	}
	return did.Gone, err
}

// look does the work of a round.
func (c *SharedCollector) look(ctx context.Context, g grace, did *Report) error {
	began := c.leader.ServiceTime()
	if err := c.leader.Verify(ctx); err != nil {
		return fmt.Errorf("this node may no longer be the leader: %w", err)
	}
	// What a job read counts as not referred to from its end on: it is put aside when it has been for Kept, as
	// everything else.
	var now task.Millis
	c.node.View(func(s *state.State) { now = s.ServiceTime(s.Cluster().Now) })
	var skipped task.Millis // Reclaim must not shorten the time for which those inputs are kept
	if g.inPlace == 0 || g.cutoff != 0 {
		skipped = Kept
	}
	l, err := c.gather(ctx, now-skipped, func() (bool, error) { return c.hasUnknown(ctx) })
	if err != nil {
		return fmt.Errorf("cannot determine which blobs are in use: %w", err)
	}
	areas := []sharedArea{
		{"blobs", c.public, true, func(d task.Digest) bool {
			return l.public.keeps(d, storage.UnknownSize) || c.sealed.public.has(d) || g.pending[key(d)]
		}},
		{"outputs", c.outputs, l.reports, func(d task.Digest) bool {
			return l.outputs.keeps(d, storage.UnknownSize) || c.sealed.outputs.has(d) || g.pending[key(d)]
		}},
	}
	for _, a := range areas {
		if !a.known {
			continue
		}
		if err := c.lookAside(ctx, a, began-asideKept, g.cutoff, did); err != nil {
			return fmt.Errorf("checking blobs set aside for deletion: %w", err)
		}
		if err := c.lookThrough(ctx, a, g.inPlace, did); err != nil {
			return fmt.Errorf("setting unused blobs aside for deletion: %w", err)
		}
	}
	for _, a := range areas {
		if err := c.lookUnfinished(ctx, a, did); err != nil {
			return fmt.Errorf("unfinished uploads: %w", err)
		}
	}
	return l.lost
}

// sharedArea is one of the two stores, and what is in use of it.
type sharedArea struct {
	name  string
	store storage.Shared
	known bool // what is in use
	live  func(task.Digest) bool
}

// hasUnknown reports whether there is an output, in its place or aside, that no sealed chunk refers to.
func (c *SharedCollector) hasUnknown(ctx context.Context) (bool, error) {
	look := func(d task.Digest) error {
		if c.sealed.outputs.has(d) {
			return nil
		}
		return errFound
	}
	err := c.outputs.List(ctx, func(d task.Digest, _ int64) error { return look(d) })
	if err == nil {
		err = c.outputs.ListAside(ctx, func(a storage.Aside) error { return look(a.Digest) })
	}
	if errors.Is(err, errFound) {
		return true, nil
	}
	return false, err
}

// lookAside brings back what somebody began to refer to while it was put aside, and drops what has been there for long.
// An unused blob also goes if it was put aside by the early cutoff. The copy of a blob in use never goes early, because a
// delayed removal could still empty the blob's place.
func (c *SharedCollector) lookAside(ctx context.Context, a sharedArea, usual, early task.Millis, did *Report) error {
	return a.store.ListAside(ctx, func(x storage.Aside) error {
		cutoff := max(usual, early)
		if a.live(x.Digest) {
			cutoff = usual
			if _, err := a.store.Has(ctx, x.Digest); err != nil { // brings it back
				return err
			}
		}
		// As of the beginning of the round: what is in use was looked up after it, and a round over a large bucket may
		// take days.
		if task.Millis(x.Stamp) > cutoff {
			return nil
		}
		if err := c.pacer.Wait(ctx, eachChange); err != nil {
			return err
		}
		if err := a.store.DropAside(ctx, x); err != nil {
			return err
		}
		if !a.live(x.Digest) {
			did.Gone.count(x.Size)
		}
		return nil
	})
}

// lookThrough puts aside what nobody has referred to for long.
func (c *SharedCollector) lookThrough(ctx context.Context, a sharedArea, kept task.Millis, did *Report) error {
	var failed error // of the first blob; the others are looked at all the same
	err := a.store.List(ctx, func(d task.Digest, size int64) error {
		if a.live(d) {
			return nil
		}
		now := c.leader.ServiceTime()
		if c.ages.seen(ageOf(a.name, string(d[:])), now) > now-kept {
			return nil
		}
		if err := c.pacer.Wait(ctx, int(min(size, maxWait))+eachChange); err != nil {
			return err
		}
		stamp := c.leader.ServiceTime()
		if err := a.store.PutAside(ctx, d, int64(stamp), func() error { return c.mayRemove(ctx, stamp) }); err != nil {
			if ctx.Err() != nil || c.leader.Verify(ctx) != nil {
				return err
			}
			failed = cmp.Or(failed, err)
			return nil
		}
		did.Aside.count(size)
		return nil
	})
	return errors.Join(err, failed)
}

// mayRemove allows a removal. A node that leads now has a clock that is not behind that of the cluster, so the copy is
// dropped no sooner than Kept after the removal can happen, by any later leader's clock.
func (c *SharedCollector) mayRemove(ctx context.Context, stamp task.Millis) error {
	if err := c.leader.Verify(ctx); err != nil {
		return fmt.Errorf("this node may no longer be the leader: %w", err)
	}
	if c.leader.ServiceTime()-stamp > asideLate {
		return errors.New("copying a blob took more than an hour")
	}
	return nil
}

// lookUnfinished ends uploads that have not gone on for long.
func (c *SharedCollector) lookUnfinished(ctx context.Context, a sharedArea, did *Report) error {
	return a.store.ListUnfinished(ctx, func(u storage.Unfinished) error {
		now := c.leader.ServiceTime()
		if c.ages.seen(ageOf(a.name+" unfinished", u.Name+"\x00"+u.State), now) > now-Kept {
			return nil
		}
		if err := c.pacer.Wait(ctx, eachChange); err != nil {
			return err
		}
		if err := a.store.DropUnfinished(ctx, u); err != nil {
			return err
		}
		did.Broken++
		return nil
	})
}

// maxAges bounds what is remembered of things that nobody refers to, at about 40 bytes each. What is beyond waits until
// others are gone.
const maxAges = 1 << 20

// ages remembers since when things were seen that nobody refers to: the age that the server gives them is by a clock
// which is none of the cluster's. One that a whole round does not see is forgotten.
type ages struct {
	at, next map[uint64]task.Millis
}

// begin begins a round.
func (a *ages) begin() { a.next = map[uint64]task.Millis{} }

// seen notes that a round sees a thing, and tells when the first one of those that saw it did.
func (a *ages) seen(key uint64, now task.Millis) task.Millis {
	first, ok := a.at[key]
	if !ok {
		first = now
	}
	if len(a.next) < maxAges {
		a.next[key] = first
	}
	return first
}

// end ends a round. One that did not see everything forgets nothing.
func (a *ages) end(whole bool) {
	if !whole {
		for key, first := range a.at {
			if _, ok := a.next[key]; !ok && len(a.next) < maxAges {
				a.next[key] = first
			}
		}
	}
	a.at, a.next = a.next, nil
}

// ageOf is the key of a blob of an area, or of anything that has a name.
func ageOf(area string, name string) uint64 {
	d := task.Sum([]byte(area + "\x00" + name))
	return binary.BigEndian.Uint64(d[:])
}
