package remote

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// How long uploads avoid a member after a failure. The pause doubles while the member keeps failing.
const (
	avoidRefusing = time.Second // a follower is usually only a moment behind
	avoidSilent   = coolOff
	avoidAtMost   = 5 * time.Minute
)

const assumedRate = 1 << 20 // bytes a second at which an earlier run is taken to have sent its part of an upload

// placement decides which member gets an upload. Any member stores a blob on a majority, so uploads are spread over all
// of them. The part of a large blob that has arrived is known to one member only, so the upload stays there.
type placement struct {
	*outgoing
	attempt task.AttemptID // zero: the blob is not an output

	uploads   map[protocol.Address]*upload // to the members that were tried
	holder    protocol.Address             // has the beginning from an earlier run; zero: none has
	refused   bool                         // a member asked for a retry
	malformed int                          // how often the blob did not arrive whole
}

func (p *placement) begin(at protocol.Address) *upload {
	u := &upload{outgoing: p.outgoing, at: at, progress: pace.Seldom{Pause: 10 * time.Second}}
	u.progress.Due(time.Now()) // a short upload reports nothing
	return u
}

func (p *placement) run(ctx context.Context) error {
	if p.size >= resumeFrom {
		p.findHolder(ctx)
	}
	defer p.remote.noSpace.Delete(p)
	return p.remote.tryInOrder(ctx, p.order, func(ctx context.Context, at protocol.Address) error {
		first := p.uploads[at] == nil || at == p.holder
		if p.uploads[at] == nil {
			p.uploads[at] = p.begin(at)
		}
		err := p.uploads[at].persist(ctx)
		if protocol.HasCode(err, protocol.CodeMalformed) {
			p.malformed++
			if p.malformed < malformedTries {
				err = unreachable(at.Base, err)
			}
		}
		switch {
		case err == nil:
			p.remote.avoid(at, 0)
		case !final(err) && ctx.Err() == nil:
			p.failed(ctx, at, err, first)
		}
		return err
	})
}

// failed notes that a member did not store the blob. Only a member's first failure is logged: tryInOrder reports an
// outage.
func (p *placement) failed(ctx context.Context, at protocol.Address, err error, first bool) {
	pause, level := avoidSilent, slog.LevelDebug
	if isRefusal(err) {
		p.refused, pause = true, avoidRefusing
	}
	if p.size >= resumeFrom && p.uploads[at].reached.Load() > 0 && !errors.Is(err, errRaced) {
		level = slog.LevelWarn
	}
	if protocol.HasCode(err, protocol.CodeNoSpace) {
		p.remote.noSpace.Store(p, protocol.AsError(err))
	}
	if at == p.holder {
		p.holder = protocol.Address{}
	}
	p.remote.avoid(at, pause)
	if first {
		p.remote.cfg.Logger.Log(ctx, level, "an upload failed; retrying, at another coordinator if there is one", "blob", p.digest.Short(), "to", at.Base, "error", err)
	}
}

// order lists the addresses to try. Uploads rotate over the healthy members, in the same order after a restart. After a
// refusal the leader comes first, since it knows every attempt.
func (p *placement) order() []protocol.Address {
	r := p.remote
	all := r.order()
	if p.refused {
		return all
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	class := func(a protocol.Address) int {
		switch {
		case a == p.holder:
			return 0
		case r.justFailed(a) || now.Before(r.lines.client(a).avoidedUntil):
			return 3
		case !slices.Contains(r.addresses, a):
			return 2
		}
		return 1
	}
	slices.SortStableFunc(all, func(a, b protocol.Address) int { return cmp.Compare(a.Base, b.Base) })
	var classes [4][]protocol.Address
	for _, a := range all {
		c := class(a)
		classes[c] = append(classes[c], a)
	}
	var order []protocol.Address
	for _, members := range classes {
		if len(members) > 0 {
			first := protocol.UploadMember(p.attempt, p.digest, len(members))
			order = slices.Concat(order, members[first:], members[:first])
		}
	}
	return order
}

// avoid has uploads try other members first, for at least a pause; 0 says that the member works.
func (r *Remote) avoid(at protocol.Address, pause time.Duration) {
	l := r.lines.client(at)
	r.mu.Lock()
	defer r.mu.Unlock()
	switch now := time.Now(); {
	case pause == 0:
		l.avoidedFor, l.avoidedUntil = 0, time.Time{}
	case !now.Before(l.avoidedUntil): // uploads that fail together count once
		l.avoidedFor = min(max(pause, 2*l.avoidedFor), avoidAtMost)
		l.avoidedUntil = now.Add(l.avoidedFor)
	}
}

// findHolder asks all members at once which has most of the blob from an earlier run. It does not wait long for a
// member that is much slower than another, nor at all for one that has just failed.
func (p *placement) findHolder(ctx context.Context) {
	r := p.remote
	all := r.order()
	r.mu.Lock()
	all = slices.DeleteFunc(all, r.justFailed)
	r.mu.Unlock()
	if len(all) < 2 {
		return
	}
	asking, cancel := context.WithTimeout(ctx, clusterTimeout)
	defer cancel()
	type answer struct {
		at  protocol.Address
		has int64
		err error
	}
	answers, began := make(chan answer, len(all)), time.Now()
	for _, at := range all {
		go func() {
			has, _, err := p.begin(at).where(asking)
			answers <- answer{at, has, err}
		}()
	}
	var best answer
	var deadline *time.Timer
	for range all {
		a := <-answers
		if errors.Is(a.err, ErrUnreachable) && ctx.Err() == nil {
			r.failedAt(a.at)
		}
		if a.err == nil && deadline == nil {
			deadline = time.AfterFunc(max(leastGrace, 2*time.Since(began)), cancel)
			defer deadline.Stop()
		}
		if a.has > best.has {
			best = a
		}
	}
	if best.has > 0 {
		u := p.begin(best.at)
		u.reached.Store(best.has)
		u.invested.Store(int64(time.Duration(best.has/assumedRate) * time.Second))
		p.holder, p.uploads[best.at] = best.at, u
	}
}

// persist is send, repeated while it is worth waiting for this member. Moving a large blob means sending it again, so
// after the last progress the member gets as much time to recover as the bytes took to send, which at worst doubles the
// cost. While no member answers there is nowhere to move to, and the wait begins again.
func (u *upload) persist(ctx context.Context) error {
	r := u.remote
	var since time.Time
	for n := 0; ; n++ {
		before := u.reached.Load()
		err := u.send(ctx)
		hopeless := final(err) && !protocol.HasCode(err, protocol.CodeMalformed) || protocol.HasCode(err, protocol.CodeNoSpace)
		if err == nil || hopeless || ctx.Err() != nil || u.size < resumeFrom || u.reached.Load() == 0 {
			return err
		}
		if since.IsZero() || u.reached.Load() > before {
			since, n = time.Now(), 0
		}
		patience := time.Duration(u.invested.Load())
		if time.Since(since) >= patience {
			if _, outage := r.Cluster(ctx); outage == nil || r.cfg.Patience > 0 {
				u.invested.Store(0) // it has had its time
				return err
			}
			since = time.Now()
		}
		if n == 0 && !errors.Is(err, errRaced) {
			r.cfg.Logger.Warn("an upload failed; waiting for the coordinator that has the uploaded data",
				"blob", u.digest.Short(), "to", u.at.Base, "for", patience.Round(time.Second), "error", err)
		}
		if !pace.Sleep(ctx, r.pause(n, 0, 0)) {
			return err
		}
	}
}
