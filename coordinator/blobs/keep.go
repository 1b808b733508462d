package blobs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/internal/wire"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

// Frames of digests: what is to be kept, and what of it is missing.
const (
	frameKeep    uint16 = 50
	frameMissing uint16 = 51
)

// keepAtOnce is how many blobs one message asks a peer to keep.
const keepAtOnce = 8192

// digestList is what they hold.
type digestList struct {
	Digests []task.Digest `msgpack:"d,omitempty"`
}

// keeper is a store that deletes what nobody has asked for in a while.
type keeper interface {
	Keep(ctx context.Context, digests []task.Digest) (missing []task.Digest, err error)
}

// keepLocal asks this node's store to keep blobs, and returns those that it does not have.
func keepLocal(ctx context.Context, local storage.Blobs, want []task.Digest) (missing []task.Digest, err error) {
	if k, ok := local.(keeper); ok {
		return k.Keep(ctx, want)
	}
	for _, d := range want {
		ok, err := local.Has(ctx, d)
		if err != nil {
			return nil, err
		}
		if !ok {
			missing = append(missing, d)
		}
	}
	return missing, nil
}

// Keep is Missing for blobs that must all exist: a blob that is nowhere is storage.ErrNotFound.
func (p Part) Keep(ctx context.Context, want ...task.Digest) error {
	missing, err := p.Missing(ctx, want)
	if err == nil && len(missing) > 0 {
		return notFound(missing[0])
	}
	return err
}

// Missing returns the blobs that the cluster does not have. It makes sure that a majority has the others and keeps them
// for a while, so that an entry that refers to them can be proposed. Blobs are copied only if too few nodes have them.
func (p Part) Missing(ctx context.Context, want []task.Digest) (missing []task.Digest, err error) {
	ctx, err = p.store.stamped(ctx)
	if err != nil {
		return nil, err
	}
	for some := range slices.Chunk(want, keepAtOnce) {
		var more []task.Digest
		err := asMembersChange(ctx, func() (err error) {
			more, err = p.store.missing(ctx, p.area, some)
			return err
		})
		if err != nil {
			return nil, err
		}
		missing = append(missing, more...)
	}
	return missing, nil
}

func (s *Store) missing(ctx context.Context, area Area, want []task.Digest) (missing []task.Digest, err error) {
	notHere, err := keepLocal(ctx, s.local[area], want)
	if err != nil || s.shared(area, 0) {
		return notHere, err
	}
	peers, err := s.peers()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNoMajority, err)
	}
	c := &census{peers: &peers, notHere: setOf(notHere), lacking: map[task.NodeID]digestSet{}}
	short, err := s.takeCensus(ctx, area, want, c)
	if err != nil {
		return nil, fmt.Errorf("retaining %d blobs: %w", len(want), err)
	}
	for _, d := range short {
		err := s.complete(ctx, blobKey{area, d}, c)
		if errors.Is(err, storage.ErrNotFound) && !errors.Is(err, ErrNoMajority) {
			missing = append(missing, d)
		} else if err != nil {
			return nil, err
		}
	}
	return missing, nil
}

type digestSet map[task.Digest]bool

func setOf(digests []task.Digest) (set digestSet) {
	if len(digests) > 0 {
		set = make(digestSet, len(digests))
	}
	for _, d := range digests {
		set[d] = true
	}
	return set
}

// census records which nodes lack which of some blobs.
type census struct {
	peers   *Peers
	notHere digestSet
	lacking map[task.NodeID]digestSet // of the voters that have answered
}

// has reports whether a voter has confirmed that it has a blob.
func (c *census) has(node task.NodeID, d task.Digest) bool {
	lacks, answered := c.lacking[node]
	return answered && !lacks[d]
}

// onMajority reports whether a majority has confirmed that it has a blob.
func (c *census) onMajority(d task.Digest) bool {
	m := newMajority(c.peers)
	m.noteSelf(c.peers, !c.notHere[d])
	for _, p := range c.peers.Voters {
		m.note(c.peers.Leaving[p.Name()], c.has(p.Name(), d))
	}
	return m.reached()
}

// censusPatience is how long the remaining voters may take to answer once a majority has.
const censusPatience = time.Second

// takeCensus asks all peers to keep blobs, and returns the blobs that are not known to be on a majority. Peers that lack
// a blob get it through their backlog.
func (s *Store) takeCensus(ctx context.Context, area Area, want []task.Digest, c *census) (short []task.Digest, err error) {
	sent := s.newOutgoing(c.peers, payload{area: area, keep: slices.Clone(want), notHere: c.notHere})
	defer sent.withdraw()
	for _, p := range c.peers.Voters {
		sent.send(p)
	}
	answered := newMajority(c.peers)
	answered.noteSelf(c.peers, true)
	short = slices.DeleteFunc(slices.Clone(want), c.onMajority)
	var patience <-chan time.Time
	var failed []error
	for pending := len(c.peers.Voters); pending > 0 && len(short) > 0 && !answered.lost(); pending-- {
		if patience == nil && answered.reached() {
			patience = time.After(censusPatience)
		}
		select {
		case a := <-sent.answers:
			answered.note(c.peers.Leaving[a.from], a.err == nil)
			if a.err != nil {
				failed = append(failed, a.err)
				continue
			}
			c.lacking[a.from] = a.lacking
			short = slices.DeleteFunc(short, c.onMajority)
		case <-patience:
			return short, nil
		case <-ctx.Done():
			return nil, fmt.Errorf("%w: %w", ErrNoMajority, ctx.Err())
		}
	}
	if !answered.reached() {
		return nil, tooFew(failed)
	}
	return short, nil
}

// complete copies a blob that too few nodes have until a majority has it.
func (s *Store) complete(ctx context.Context, blob blobKey, c *census) error {
	has := func(node task.NodeID) bool { return c.has(node, blob.digest) }
	if c.notHere[blob.digest] {
		holder := slices.IndexFunc(c.peers.Voters, func(p Peer) bool { return has(p.Name()) })
		if holder < 0 {
			return notFound(blob.digest) // a majority has answered
		}
		if err := s.fetch(ctx, blob, fetchOptions{from: c.peers.Voters[holder].Name()}); err != nil {
			return err
		}
	}
	p, err := payloadOf(ctx, blob, s.In(blob.area).Open)
	if err != nil {
		return err
	}
	return s.replicate(ctx, replication{payload: p, stored: true, has: has})
}

// readDigests reads a frame with a list of at most so many digests.
func readDigests(want uint16, most int, r io.Reader) ([]task.Digest, error) {
	limit := most*40 + 1024
	b, err := io.ReadAll(io.LimitReader(r, int64(limit)+1))
	if err != nil {
		return nil, err
	}
	kind, payload, err := wire.Open(b, limit)
	var d digestList
	if err == nil && kind == want {
		err = wire.UnmarshalLax(payload, &d)
	}
	if err == nil && (kind != want || len(d.Digests) > most) {
		err = fmt.Errorf("%w: a frame of kind %d with %d digests", wire.ErrMalformed, kind, len(d.Digests))
	}
	return d.Digests, err
}

func serveKeep(w http.ResponseWriter, r *http.Request, local storage.Blobs) {
	want, err := readDigests(frameKeep, keepAtOnce, r.Body)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	missing, err := keepLocal(r.Context(), local, want)
	if err != nil {
		answer(w, err)
		return
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	_, _ = newMovingWriter(w).Write(wire.SealValue(frameMissing, digestList{missing})) // a peer that went away asks again
}
