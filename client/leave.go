package client

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/wire"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

const leaveWithin = 3 * time.Second // how long the end may take: somebody waits for it

// leave delivers results and lets others have the other tasks, because this machine stops computing. It keeps those
// with a saved state, in case it starts again soon: they cost the most to compute again.
func (r *run) leave() error {
	if r.cfg.Returns != nil && r.cfg.Returns() || r.cfg.Referee != "" || !r.link.Enrolled || r.contact.Trouble != "" || len(r.queue) == 0 && r.link.Request == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), leaveWithin)
	defer cancel()
	r.leaving = true
	barred := r.Status().Barred
	for offered := false; ctx.Err() == nil && r.contact.Trouble == ""; {
		for _, h := range r.queue {
			if h.stage == plan.StageFinished && !barred && !h.retryAt.After(time.Now()) {
				r.upload(ctx, h)
			}
		}
		if !r.contact.Busy && !r.contact.NotBefore.After(time.Now()) && (!offered || r.has(plan.StageReportable)) {
			before := r.link.Request
			if err := r.call(ctx, r.Rules(), plan.Action{}); err != nil {
				return err
			}
			offered = offered || r.link.Request != before && r.link.Request.Purpose == protocol.PurposeExchange
		}
		if offered && !r.contact.Busy && !r.has(plan.StageUploading, plan.StageReportable) {
			break
		}
		if r.wake = r.contact.NotBefore; r.contact.Busy || !r.wake.After(time.Now()) {
			r.wake = time.Time{} // an event comes
		}
		if err := r.wait(ctx); err != nil {
			return err
		}
	}
	cancel()
	if err := r.end(); err != nil {
		return err
	}
	for _, h := range slices.Clone(r.queue) {
		if h.cancelled && h.result == nil {
			if err := r.settle(h, plan.Forget, "Other machines will compute it."); err != nil {
				return err
			}
		}
	}
	return nil
}

// farewellReports is how many bytes of reports a farewell carries. A closing tab may send 64 KiB, to all coordinators
// together.
const farewellReports = 8 << 10

// farewellLasts is when a farewell is signed anew: coordinators open no session that is an hour old.
const farewellLasts task.Millis = 10 * 60_000

// prepareFarewell signs an exchange that does what leave does, for a machine that will have no time for that. It
// delivers small results, and holds only the tasks that have a saved state. It is the only request of a session of its
// own, since the journal will never hear of it (R2).
func (r *run) prepareFarewell(rules plan.Rules) {
	if r.cfg.Farewell == nil || !r.link.Enrolled {
		return
	}
	now, known := r.remote.Now()
	if !known {
		return // the last one stays
	}
	x, room := protocol.Exchange{Aside: true, Closing: true, Facts: r.facts(rules)}, farewellReports
	for _, h := range r.queue {
		switch {
		case h.result != nil && len(h.result.Uploads) == 0 && reportSize(&h.result.Report) <= room:
			room -= reportSize(&h.result.Report)
			x.Reports = append(x.Reports, h.result.Report)
		case h.stage == plan.StageSent, h.result == nil && r.saved.begun(h.attempt.ID):
			x.Held = append(x.Held, h.attempt.ID)
		}
	}
	payload := wire.Marshal(x)
	if bytes.Equal(payload, r.farewell.Payload) && now-r.farewell.Opened < farewellLasts {
		return
	}
	r.farewell = r.signFarewell(payload, now)
	r.cfg.Farewell(r.farewell.Encode())
}

func (r *run) signFarewell(payload []byte, now task.Millis) protocol.Envelope {
	e := protocol.Envelope{
		Version: protocol.Version, Cluster: r.link.Owner.Cluster, Session: remote.DrawSession(), Opened: now,
		Number: 1, Purpose: protocol.PurposeExchange, Payload: payload,
	}
	e.Sign(r.who.Host)
	return e
}

// retire asks a partner, or a cluster that the owner has left, to stop counting this host once it has everything back.
// Only a run that has made an exchange does so, so that a former cluster does not hear of every later start.
func (r *run) retire() {
	s := r.Status()
	now, known := r.remote.Now()
	stays := s.Rules.AllowAll || len(s.Rules.Allow)+len(s.Rules.Native) > 0 || r.cfg.Referee != "" // leaving denies every project
	if stays && !s.Rules.Lent || s.Barred || r.carried.IsZero() || !known {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), leaveWithin)
	defer cancel()
	farewell := r.signFarewell(wire.Marshal(protocol.Exchange{Closing: true, Facts: r.facts(s.Rules)}), now)
	_, _ = r.remote.Send(ctx, farewell.Encode()) // a silent host is retired too, only later
}
