package remote

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Downloader fetches blobs in parts, spread over a site's cache, the cluster's mirrors and all coordinators. It
// remembers which sources fail or are slow, and avoids them for a while. Its methods may be called from any goroutine,
// and its goroutines end before the call that started them returns.
type Downloader struct {
	remote  *Remote
	mirrors mirrorList

	mu      sync.Mutex
	sources map[sourceKey]*source
	turn    int           // advances with each part, so that equal sources take turns
	typical time.Duration // how long this machine's line needed for the last large part; zero before the first
}

// NewDownloader returns a Downloader that shares r's connections and list of members.
func NewDownloader(r *Remote) *Downloader {
	r.mu.Lock()
	defer r.mu.Unlock()
	return &Downloader{remote: r, mirrors: mirrorList{lock: make(chan struct{}, 1)}, sources: map[sourceKey]*source{}, turn: r.cfg.Random.IntN(1 << 20)}
}

// Site says where a machine is, which decides where it downloads.
type Site struct {
	Cache  string      // URL of a cache that the machine's owner named; may be empty
	Region task.Region // may be empty
}

// Transfer is one download. It records which mirror sent which bytes, so that Blame can find a liar afterwards.
type Transfer struct {
	d     *Downloader
	blob  task.Digest
	tiers [][]*source // the cache, then mirrors from near to far; coordinators follow

	// failover turns racing off. Each part is asked for by Range, and like any other call it moves to the next
	// coordinator only if one fails or falls silent.
	failover bool

	seed     maphash.Seed
	receipts []receipt
	lacking  sync.Map // of *source: mirrors that do not have the blob
}

// receipt records a part that came from a mirror.
type receipt struct {
	from           *source
	offset, length int64
	sum            uint64
	size           int64 // of the blob, if the transfer relied on this mirror for it; otherwise unknownSize
}

// FromCoordinators prepares a download that uses no mirror.
func (d *Downloader) FromCoordinators(blob task.Digest) *Transfer {
	return &Transfer{d: d, blob: blob, seed: maphash.MakeSeed()}
}

// FromNearest prepares a download that prefers the site's cache and the mirrors that serve the site.
func (d *Downloader) FromNearest(ctx context.Context, blob task.Digest, site Site) *Transfer {
	t := d.FromCoordinators(blob)
	if direct { // a tab may only talk to members
		t.tiers = d.tiers(site, d.mirrors.get(ctx, d.remote))
	}
	return t
}

// window is how many parts of a download are in flight or in memory at once.
const window = 4

// Fetch writes length bytes of the blob from offset on to w, in order; with ToTheEnd, all the rest. The caller checks
// the digest. Fetch keeps trying while no source answers, as Download does, and returns the same errors.
func (t *Transfer) Fetch(ctx context.Context, offset, length int64, w io.Writer) error {
	end := offset + length
	if length == ToTheEnd {
		first := &part{offset: offset, length: untilBoundary(offset), mayEnd: true}
		if err := t.deliver(first, t.fetch(ctx, first), w); err != nil {
			return err
		}
		offset, end = offset+first.length, first.size
	}
	type inFlight struct {
		*part
		done chan error
	}
	var flying []inFlight
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for offset < end || len(flying) > 0 {
		for offset < end && len(flying) < window {
			f := inFlight{&part{offset: offset, length: min(untilBoundary(offset), end-offset)}, make(chan error, 1)}
			wg.Go(func() { f.done <- t.fetch(ctx, f.part) })
			flying, offset = append(flying, f), offset+f.length
		}
		if err := t.deliver(flying[0].part, <-flying[0].done, w); err != nil {
			return err
		}
		flying = slices.Delete(flying, 0, 1)
	}
	return nil
}

// Size returns the size of the blob, as the first source to answer states it.
func (t *Transfer) Size(ctx context.Context) (int64, error) {
	p := &part{length: 1, mayEnd: true}
	err := t.fetch(ctx, p)
	return p.size, err
}

func untilBoundary(offset int64) int64 { return protocol.PartSize - offset%protocol.PartSize }

// deliver writes a part and records where it came from, unless fetching it failed.
func (t *Transfer) deliver(p *part, failure error, w io.Writer) error {
	if failure != nil {
		return failure
	}
	if p.from.kind != coordinator {
		r := receipt{p.from, p.offset, int64(len(p.data)), maphash.Bytes(t.seed, p.data), unknownSize}
		if p.mayEnd {
			r.size = p.size
		}
		t.receipts = append(t.receipts, r)
	}
	_, err := w.Write(p.data)
	return err
}

// Blame is for a transfer whose bytes did not match their digest. It compares them with the verified content, which is
// length bytes of the blob from offset on, and avoids for a day each mirror that sent something else.
func (t *Transfer) Blame(content io.ReaderAt, offset, length int64) {
	var sum maphash.Hash
	for _, r := range t.receipts {
		sum.SetSeed(t.seed)
		if _, err := io.Copy(&sum, io.NewSectionReader(content, r.offset-offset, r.length)); err != nil {
			return
		}
		switch {
		case r.size != unknownSize && r.size != offset+length:
			t.d.distrust(r.from, fmt.Errorf("it says that blob %s has %d bytes, but it has %d", t.blob.Short(), r.size, offset+length))
		case r.sum != sum.Sum64():
			t.d.distrust(r.from, fmt.Errorf("the %d bytes starting at offset %d of blob %s differ from the original", r.length, r.offset, t.blob.Short()))
		}
	}
}

// fetch fills in a part. If every source has failed once, it waits for the coordinators like any other call.
func (t *Transfer) fetch(ctx context.Context, p *part) error {
	if !t.failover {
		if done, err := t.race(ctx, p); done {
			return err
		}
	}
	for {
		err := t.d.remote.try(ctx, func(ctx context.Context, at protocol.Address) error {
			q := t.newRequest(t.d.source(coordinator, at), p)
			q.run(ctx)
			p.add(q)
			if q.err != nil && len(q.data) > 0 {
				return &ownError{errMoved}
			}
			return q.err
		})
		if !errors.Is(err, errMoved) {
			return err
		}
	}
}

// askAgainAfter is how often an overdue part looks for sources that have recovered, once it has asked all of them.
const askAgainAfter = 10 * time.Second

// race asks the sources in turn, best first. A source that is overdue is not cut off, since the fault may be this
// machine's line: the next one is asked as well, and the first to finish wins. done reports success or a final error.
func (t *Transfer) race(ctx context.Context, p *part) (done bool, err error) {
	waiting := t.candidates()
	finished := make(chan *request)
	var running []*request // oldest first
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for len(waiting)+len(running) > 0 {
		if len(running) == 0 || len(waiting) > 0 && t.d.timeLeft(running) <= 0 {
			q := t.newRequest(waiting[0], p)
			waiting, running = waiting[1:], append(running, q)
			wg.Go(func() {
				q.run(ctx)
				select {
				case finished <- q:
				case <-ctx.Done():
				}
			})
		}
		wait := t.d.timeLeft(running)
		if len(waiting) == 0 {
			wait = max(wait, askAgainAfter)
		}
		select {
		case <-ctx.Done():
			return true, context.Cause(ctx)
		case <-time.After(wait):
			if len(waiting) == 0 { // or a source that trickles would keep the part for as long as it likes
				waiting = slices.DeleteFunc(t.candidates(), func(s *source) bool {
					return slices.ContainsFunc(running, func(q *request) bool { return q.source == s })
				})
			}
		case q := <-finished:
			i := slices.Index(running, q)
			if q.err == nil {
				t.d.won(q, running[:i], running[i+1:])
				p.add(q)
				return true, nil
			}
			if ctx.Err() != nil {
				return true, context.Cause(ctx)
			}
			if q.source.kind == coordinator && final(q.err) {
				return true, q.err
			}
			t.failed(q)
			running = slices.Delete(running, i, i+1)
			if len(running) == 0 && q.source.kind == coordinator {
				p.add(q) // the next source continues where this one broke off
			}
		}
	}
	return false, nil
}

// failed notes a request that failed. Lacking a blob is not a fault: the mirror may be full, or serve another cluster.
func (t *Transfer) failed(q *request) {
	switch {
	case !protocol.HasCode(q.err, protocol.CodeNotFound):
		t.d.avoid(q.source, q.err)
	case q.source.kind != coordinator:
		t.lacking.Store(q.source, true)
	}
}
