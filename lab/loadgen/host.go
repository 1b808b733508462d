package loadgen

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sheafgrid/sheaf/internal/signatures"
	"github.com/sheafgrid/sheaf/internal/wire"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// How long hosts wait where there is nothing else to do.
const (
	retryAfter    = 20 * time.Millisecond // before a request is sent again, elsewhere
	idleAfter     = 10 * time.Millisecond // after an answer that brought no task
	sentAwayAtEnd = time.Second           // the longest that hosts stay away when the load is at its end
)

// receiptBlock is how many receipts lie side by side. In one list they would be copied when it
// grows, which all hosts' lists do at the same time: the cluster would wait for that.
const receiptBlock = 512

// receipt is a report that a host was told is accepted.
type receipt struct {
	id    task.AttemptID
	index uint32
	job   uint16 // its place in Config.Jobs
	host  uint16 // its place in Load.hosts; filled in by Audit
}

// host is one simulated volunteer. It is used by one goroutine at a time; only
// the counts are read by others meanwhile.
type host struct {
	load    *Load
	key     ed25519.PrivateKey
	account ed25519.PrivateKey
	public  task.Key
	region  task.Region
	session task.SessionID
	number  uint64 // of the last request
	node    int    // which coordinator it asks

	pace  *pace
	start time.Time       // of the run that paces it
	stop  <-chan struct{} // closed at its end
	away  time.Duration   // how long the last exchange waited because it was sent away

	held     []attempt   // those that a request on its way reports come first
	receipts [][]receipt // in blocks
	counts   counts
	taken    Histogram // how long exchanges took

	conn     Connection
	uploads  []Connection // by coordinator; uploads to node use conn
	refusals []backoff    // by coordinator
	request  []byte       // the last one, as it is sent
	reply    reply
}

// counts are read while a load runs.
type counts struct {
	exchanges atomic.Uint64
	accepted  atomic.Uint64
	handed    atomic.Uint64
	uploaded  atomic.Uint64
	repeated  atomic.Uint64
	sentAway  atomic.Uint64      // times that a coordinator had too much to do
	others    [256]atomic.Uint32 // by acknowledgement: reports that were not accepted
}

func (h *host) enrol(ctx context.Context) error {
	public := protocol.PublicKey(h.account)
	h.seal(protocol.PurposeEnrol, &protocol.Enrol{
		Account: public, AccountName: "load", HostName: "load",
		Certificate: protocol.Certify(h.account, h.public), Facts: facts(h.region),
	})
	return h.send(ctx)
}

// run exchanges until stop is closed.
func (h *host) run(ctx context.Context, stop <-chan struct{}) error {
	h.stop = stop
	for {
		wait, late := h.pace.turn(time.Since(h.start))
		if !pause(ctx, stop, wait) {
			return ctx.Err()
		}
		sent := time.Now()
		if err := h.exchange(ctx, h.load.cfg.Batch); err != nil {
			return err
		}
		h.taken.Add(time.Since(sent) - h.away + late)
		if len(h.held) == 0 && !pause(ctx, stop, idleAfter) {
			return ctx.Err()
		}
	}
}

// pause waits; it returns false when that is over before its time.
func pause(ctx context.Context, stop <-chan struct{}, d time.Duration) bool {
	if d <= 0 {
		select {
		case <-stop:
			return false
		default:
			return ctx.Err() == nil
		}
	}
	select {
	case <-ctx.Done():
		return false
	case <-stop:
		return false
	case <-time.After(d):
		return true
	}
}

// drain reports what counts, and takes what is missing.
func (h *host) drain(ctx context.Context) error {
	for {
		missing := max(0, h.load.remaining.Load())
		if missing == 0 && h.reportable() == 0 {
			return nil
		}
		if err := h.exchange(ctx, int(min(missing, int64(h.load.cfg.Batch)))); err != nil {
			return err
		}
		got := h.reportable()
		h.load.remaining.Add(-int64(got))
		if got == 0 && !pause(ctx, nil, idleAfter) {
			return ctx.Err()
		}
	}
}

// reportable moves what may be reported to the front of what is held, and
// returns how many that are.
func (h *host) reportable() int {
	n := 0
	for i := range h.held {
		if h.held[i].index < h.load.target {
			h.held[n], h.held[i] = h.held[i], h.held[n]
			n++
		}
	}
	return min(n, protocol.MaxReports)
}

// exchange reports what is held and takes up to want new tasks.
func (h *host) exchange(ctx context.Context, want int) error {
	cfg, n := &h.load.cfg, h.reportable()
	x := protocol.Exchange{Reports: make([]protocol.Report, n), Want: uint16(want), AllowAll: cfg.Project == "", Facts: facts(h.region), Private: true}
	if !x.AllowAll {
		x.Allow = []string{cfg.Project}
	}
	for i := range n {
		a := &h.held[i]
		if err := h.upload(ctx, a); err != nil {
			return err
		}
		x.Reports[i] = a.report(h.load.sizes.of(a.sum))
	}
	for _, a := range h.held[n:] {
		x.Held = append(x.Held, a.id)
	}
	h.seal(protocol.PurposeExchange, &x)
	if err := h.send(ctx); err != nil {
		return err
	}
	if acks := len(h.reply.Exchange.Acks); acks != n {
		return fmt.Errorf("%w: %d acknowledgements of %d reports", errReply, acks, n)
	}
	return h.take(n)
}

func (h *host) keep(r receipt) {
	if n := len(h.receipts); n == 0 || len(h.receipts[n-1]) == receiptBlock {
		h.receipts = append(h.receipts, make([]receipt, 0, receiptBlock))
	}
	last := &h.receipts[len(h.receipts)-1]
	*last = append(*last, r)
}

// take does what the answer to an exchange with n reports says.
func (h *host) take(n int) error {
	x, accepted := &h.reply.Exchange, 0
	for i, ack := range x.Acks {
		if ack != protocol.AckAccepted {
			h.counts.others[ack].Add(1)
			continue
		}
		h.keep(receipt{id: h.held[i].id, index: uint32(h.held[i].index), job: h.held[i].job})
		accepted++
	}
	h.held = slices.Delete(h.held, 0, n)
	for _, a := range x.Attempts {
		job, ok := h.load.jobs[x.Levels[a.Level].Job]
		if !ok {
			return fmt.Errorf("attempt %d belongs to job %s, which is not part of this load test", a.ID, x.Levels[a.Level].Job)
		}
		h.held = append(h.held, attempt{id: a.ID, index: a.Index, job: job, sum: a.Sum})
	}
	h.counts.exchanges.Add(1)
	h.counts.accepted.Add(uint64(accepted))
	h.counts.handed.Add(uint64(len(x.Attempts)))
	if accepted > 0 {
		h.load.accepted()
	}
	if leader := slices.IndexFunc(h.load.cfg.Nodes, func(n Node) bool { return n.Name == x.Leader }); leader >= 0 {
		h.node = leader
	}
	return nil
}

// seal makes the next request of the session.
func (h *host) seal(purpose protocol.Purpose, payload any) {
	h.number++
	e := protocol.Envelope{
		Version: protocol.Version, Cluster: h.load.cfg.Cluster, Key: h.public, Session: h.session, Opened: h.load.cfg.Opened,
		Number: h.number, Purpose: purpose, Payload: wire.Marshal(payload),
	}
	e.Signature = signatures.Sign(h.key, e.Sum())
	h.request = appendPost(h.request[:0], e.Encode())
}

// send sends the request, the same bytes again and again, here and there, until
// it is answered (R2).
func (h *host) send(ctx context.Context) error {
	h.away = 0
	for began := time.Now(); ; h.counts.repeated.Add(1) {
		err := h.try(ctx)
		var refused *protocol.Error
		switch {
		case err == nil:
			return nil
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.Is(err, errReply):
			return err
		case errors.As(err, &refused) && !refused.Temporary():
			return fmt.Errorf("request %d was refused (code %d): %w", h.number, refused.Code, err)
		case time.Since(began) > h.load.cfg.Patience:
			return fmt.Errorf("no coordinator has answered request %d for %s: %w", h.number, h.load.cfg.Patience, err)
		}
		if refused == nil || refused.Code == protocol.CodeNoLeader {
			h.node = (h.node + 1) % len(h.load.cfg.Nodes)
		}
		if refused == nil || refused.Code != protocol.CodeOverloaded {
			pause(ctx, nil, retryAfter)
			continue
		}
		h.counts.sentAway.Add(1)
		from := time.Now()
		if !pause(ctx, h.stop, time.Duration(refused.RetryMillis)*time.Millisecond) { // the request still counts
			pause(ctx, nil, min(sentAwayAtEnd, time.Duration(refused.RetryMillis)*time.Millisecond))
		}
		h.away += time.Since(from)
		began = time.Now()
	}
}

// try sends the request once and reads the answer.
func (h *host) try(ctx context.Context) error {
	if err := h.conn.open(ctx, h.load.cfg.Nodes[h.node].Address); err != nil {
		return err
	}
	b, err := h.conn.exchange(answerTimeout, h.request)
	if err != nil {
		return err
	}
	kind, payload, err := wire.Open(b, protocol.MaxReply)
	if err != nil {
		h.conn.close()
		return err
	}
	if kind != protocol.FrameReply {
		return errReply
	}
	if err := h.reply.decode(payload); err != nil {
		return err
	}
	if h.reply.Refused != nil {
		return h.reply.Refused
	}
	return nil
}

func (h *host) disconnect() {
	h.conn.close()
	for i := range h.uploads {
		h.uploads[i].close()
	}
}
