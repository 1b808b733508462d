// Package loans accounts for the machines that clusters lend to each other.
//
// A Watcher runs on a lender's leader. It reads from each partner's public log what this cluster's machines have given
// there, and records that figure, or the reason for rejecting it, in the state. A Server publishes the figures.
package loans

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/integrity/publiclog"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

const (
	// A poll is one small request. The pause grows with the time since the answer last changed.
	shortestPause = 15 * time.Second
	longestPause  = 5 * time.Minute
	quietPerPause = 240

	// Reading the log costs more, and may add an entry to this cluster's log, so a partner cannot force a higher rate.
	readInterval = 5 * time.Minute
	readBurst    = 20
	rereadAfter  = 15 * time.Minute // even without news, to notice a fork

	pollTimeout = time.Minute
	gracePeriod = time.Minute      // before a partner counts as unreachable
	followUp    = 30 * charter.Day // after an agreement ends, since results may be released much later

	// maxSpeed is the credit per millisecond that no machine exceeds: that of 2,000 cores, which allows for GPUs.
	maxSpeed = 2000
)

// Node is the replicated state.
type Node interface {
	View(fn func(*state.State))
	Propose(ctx context.Context, c state.Command) (state.Result, error)
	Now() task.Millis
}

// Partner is a connection to another cluster.
type Partner interface {
	Read(ctx context.Context, path string, limit int64) ([]byte, error)
	Network() remote.Network
	Close()
}

// Dialer prepares a connection to a partner. The referrer is as in remote.Config.
type Dialer func(address string, referrer remote.Network) (Partner, error)

// Dial returns a connection that calls only the given address. Plain HTTP is enough, since the log is public and signed.
func Dial(address string, referrer remote.Network) (Partner, error) {
	return remote.Open(remote.Config{
		URLs: []string{address}, Referrer: referrer, PlainHTTP: true, Patience: time.Nanosecond,
		Random: remote.NewRandom(), Logger: slog.New(slog.DiscardHandler),
	})
}

// Watcher follows the logs of the cluster's partners.
type Watcher struct {
	Node   Node
	LogKey func() (string, error)
	Dial   Dialer
	Logger *slog.Logger
}

// Run follows each loan in its own goroutine, so that a slow partner delays no other, until ctx ends.
func (w *Watcher) Run(ctx context.Context) error {
	var followers sync.WaitGroup
	defer followers.Wait()
	var running sync.Map // of state.LoanID
	for pace.Sleep(ctx, 5*time.Second) {
		for id, loan := range w.current() {
			_, known := running.LoadOrStore(id, true)
			if known {
				continue
			}
			followers.Go(func() {
				defer running.Delete(id)
				err := w.follow(ctx, id, loan)
				if err != nil && ctx.Err() == nil {
					w.Logger.Warn("could not follow a partner's log; retrying", "partner", loan.Borrower.Label(), "error", err)
					pace.Sleep(ctx, longestPause)
				}
			})
		}
	}
	return nil
}

// current returns the loans whose totals may still change.
func (w *Watcher) current() map[state.LoanID]state.Loan {
	loans, now := map[state.LoanID]state.Loan{}, w.Node.Now()
	w.Node.View(func(s *state.State) {
		for id, l := range s.Giving.Loans() {
			if l.Ended == 0 || now < l.Ended+followUp {
				loans[id] = *l
			}
		}
	})
	return loans
}

// follow polls one partner until the loan expires or the partner's address changes.
func (w *Watcher) follow(ctx context.Context, id state.LoanID, first state.Loan) error {
	own, err := w.LogKey()
	if err != nil {
		return err
	}
	address := first.Borrower.URLs[0] // the operator chose this one, and the partner named the others
	partner, err := w.Dial(address, 0)
	if err != nil {
		return err
	}
	defer partner.Close()
	f := follower{Watcher: w, id: id, first: partner, changed: time.Now()}
	f.log = partnerLog{key: first.Borrower.Key, lender: cmp.Or(first.Receipt.Lender, own)}
	if first.Receipt.Checkpoint != "" {
		f.log.seen, err = publiclog.OpenCheckpoint([]byte(first.Receipt.Checkpoint), f.log.key)
	}
	for err == nil && ctx.Err() == nil {
		loan, ok := w.current()[id]
		if !ok || loan.Borrower.URLs[0] != address {
			break
		}
		err = f.poll(ctx, &loan)
		pace.Sleep(ctx, min(max(time.Since(f.changed)/quietPerPause, shortestPause), longestPause))
	}
	return err
}

// follower is what the leader remembers about one loan between polls.
type follower struct {
	*Watcher
	id    state.LoanID
	first Partner // at the address that the operator chose
	log   partnerLog

	hint       protocol.LatestBorrowed // for which the log was last read
	unverified bool                    // that read failed
	changed    time.Time               // when the hint last changed
	nextRead   time.Time               // when to read the log even if the hint is unchanged
	busyUntil  time.Time               // each read advances it by readInterval
	failing    time.Time               // since when the partner has been unreachable; zero: it answers
}

// poll records any news from the partner. It returns only errors of this cluster.
func (f *follower) poll(ctx context.Context, loan *state.Loan) error {
	receipt, news, cause := f.read(ctx, loan)
	if !news || ctx.Err() != nil {
		return nil
	}
	c := &state.RecordLent{Loan: f.id, Receipt: receipt}
	if cause != nil {
		c = &state.RecordLent{Loan: f.id, Problem: problemOf(cause)}
	}
	if c.Problem == protocol.LoanUnreachable {
		f.failing, f.nextRead = cmp.Or(f.failing, time.Now()), time.Time{}
		if time.Since(f.failing) < gracePeriod || loan.Problem != "" { // going offline must not hide an earlier problem
			return nil
		}
	} else {
		f.failing = time.Time{}
	}
	if !c.Changes(loan) {
		return nil
	}
	if cause != nil {
		f.Logger.Warn("a partner's figures cannot be verified: "+c.Problem.Text(), "partner", loan.Borrower.Label(), "error", quantity.Clip(cause.Error(), 300))
	}
	_, err := f.Node.Propose(ctx, c)
	return err
}

// read asks the partner's first coordinator, if the rate limit allows it, and the others if that one is down or behind. An
// error is news too. Only the first coordinator's error counts, since the others may have left the cluster long ago.
func (f *follower) read(ctx context.Context, loan *state.Loan) (protocol.Receipt, bool, error) {
	if time.Until(f.busyUntil) >= readBurst*readInterval {
		return protocol.Receipt{}, false, nil
	}
	r, news, cause := f.readFrom(ctx, f.first, loan, false)
	if cause == nil || !downOrBehind(cause) {
		return r, news, cause
	}
	for _, address := range loan.Borrower.URLs[1:] {
		other, err := f.Dial(address, f.first.Network()) // the partner must not steer requests into this node's network
		if err != nil {
			continue
		}
		r, news, err = f.readFrom(ctx, other, loan, f.unverified)
		other.Close()
		if err == nil {
			return r, news, nil
		}
	}
	return r, true, cause
}

// readFrom asks one coordinator for the hint, and reads its log if that is worthwhile or forced.
func (f *follower) readFrom(ctx context.Context, from Partner, loan *state.Loan, force bool) (r protocol.Receipt, news bool, err error) {
	now := time.Now()
	f.log.partner = from
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	hint, err := f.log.hint(ctx)
	switch {
	case err != nil:
		return r, true, err
	case hint != f.hint:
		f.hint, f.changed = hint, now
	case !force && now.Before(f.nextRead):
		return r, false, nil
	}
	f.nextRead = now.Add(rereadAfter)
	f.busyUntil = now.Add(max(f.busyUntil.Sub(now), 0) + readInterval)
	r, err = f.log.receipt(ctx, hint.Entry, loan.Receipt.Total, f.maxCredit(loan))
	f.unverified = err != nil
	return r, true, err
}

// maxCredit returns the most that all machines that ever joined this cluster could have earned during a loan.
func (w *Watcher) maxCredit(loan *state.Loan) float64 {
	machines := 0
	w.Node.View(func(s *state.State) { machines = s.Registry.HostCounts().Enrolled })
	return float64(machines) * float64(w.Node.Now()-loan.Began) * maxSpeed
}
