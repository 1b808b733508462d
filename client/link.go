package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/klauspost/cpuid/v2"

	"github.com/sheafgrid/sheaf/client/journal"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/matrix"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/internal/wire"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

type link struct {
	journal.Link // as the journal has it, except that Session is nil when a new one must be opened

	paused bool // no task could run when the request was made

	failure  error // of the last request; nil: it was answered
	refusals int   // in a row
	most     int   // reports that an exchange may hold, fewer after a refusal; 0: no refusal
	single   int   // exchanges with one report that were refused, in a row

	offered, referred *[]byte // the referrals in the latest enrolment that was sent, and that was confirmed
	partners          *uint32 // the version of the partner list in the latest reply

	overtook bool // see overtake

	noImage2 bool // it reports an older meter, because its sandbox cannot run images of version 2
	noLarge  bool // likewise, because it cannot compile large modules and keep their machine code

	largeTurn largeTurn
}

func (r *run) call(ctx context.Context, rules plan.Rules, ask plan.Action) error {
	switch l := &r.link; {
	case r.remote.Invited() && r.accountKey != nil:
		r.contact.Busy = true
		r.work(func() func() error {
			err := r.remote.Join(ctx, r.accountKey, r.cfg.AccountName)
			return func() error { return r.joined(ctx, err) }
		})
	case l.Request != nil:
		r.transmit(ctx)
	case l.Owner == nil || l.Session == nil:
		r.contact.Busy = true
		r.work(func() func() error {
			view, err := r.remote.Cluster(ctx)
			return func() error { return r.clusterKnown(ctx, view, err) }
		})
	case !l.Enrolled || l.referred != r.referral.Load():
		return r.request(ctx, protocol.PurposeEnrol, protocol.Enrol{
			Account: r.who.Account, AccountName: r.cfg.AccountName, HostName: r.cfg.HostName,
			Certificate: r.who.Certificate, Facts: r.facts(rules), Referee: r.cfg.Referee, Referral: r.offerReferral(),
		}, nil, 0)
	default:
		x, reports := r.exchange(rules, ask.Want)
		if r.cfg.Sense().Platform.Native() {
			x.Widest = uint16(max(ask.Widest, 1))
		}
		if x.Compiling != 0 {
			ask.Rest = 0 // so that the coordinator soon hears that compiling has ended
		}
		x.RestMillis, l.paused = uint32(ask.Rest.Milliseconds()), !r.free
		return r.request(ctx, protocol.PurposeExchange, x, reports, x.Want)
	}
	return nil
}

// joined handles the answer to an invitation.
func (r *run) joined(ctx context.Context, err error) error {
	r.contact.Busy, r.link.failure = false, err
	if protocol.HasCode(err, protocol.CodeNotAllowed) || errors.Is(err, remote.ErrNotCoordinator) || errors.Is(err, remote.ErrNotTrusted) {
		return err // waiting would not help
	}
	if err != nil && ctx.Err() == nil {
		r.putOff(0, capital(err.Error())+".")
	}
	return nil
}

func (r *run) clusterKnown(ctx context.Context, view protocol.ClusterView, err error) error {
	r.contact.Busy, r.link.failure = false, err
	l := &r.link
	switch {
	case ctx.Err() != nil:
		return nil
	case errors.Is(err, remote.ErrOtherCluster), protocol.HasCode(err, protocol.CodeVersion),
		l.Owner == nil && (errors.Is(err, remote.ErrNotCoordinator) || errors.Is(err, remote.ErrNotTrusted)):
		return err // waiting would not help
	case err != nil:
		r.putOff(0, capital(err.Error())+".")
		return nil
	}
	owner := r.owner(view.Cluster)
	if err := r.journal.SetOwner(owner); err != nil {
		return err
	}
	id := remote.DrawSession()
	if err := r.journal.OpenSession(id, view.Time); err != nil {
		return err
	}
	l.Owner, l.Session, l.Request = &owner, &journal.Session{ID: id, Opened: view.Time}, nil
	r.unsend()
	r.contact = plan.Contact{} // the next step comes at once
	r.tell(EventSession, nil, "")
	return r.noteMembers()
}

// request numbers, signs, records and sends a request.
func (r *run) request(ctx context.Context, purpose protocol.Purpose, payload any, reports []*held, want uint16) error {
	l := &r.link
	e := protocol.Envelope{
		Version: protocol.Version, Cluster: l.Owner.Cluster, Session: l.Session.ID, Opened: l.Session.Opened,
		Number: l.Session.Last + 1, Purpose: purpose, Payload: wire.Marshal(payload),
	}
	e.Sign(r.who.Host)
	q := journal.Request{Number: e.Number, Purpose: purpose, Frame: e.Encode(), Want: want}
	for _, h := range reports {
		q.Reports = append(q.Reports, h.attempt.ID)
	}
	if err := r.journal.Sent(q); err != nil {
		return err
	}
	l.Session.Last = e.Number
	l.Request = &q
	for _, h := range reports {
		h.stage = plan.StageSent
	}
	r.transmit(ctx)
	return nil
}

func (r *run) transmit(ctx context.Context) {
	r.contact.Busy = true
	q := r.link.Request
	r.work(func() func() error {
		reply, err := r.remote.Send(ctx, q.Frame)
		return func() error { return r.answered(ctx, q, reply, err) }
	})
}

func (r *run) facts(rules plan.Rules) protocol.HostFacts {
	here := r.cfg.Sense()
	return protocol.HostFacts{
		Client: r.cfg.Version, OS: runtime.GOOS, Arch: runtime.GOARCH,
		Cores: uint16(max(min(rules.Cores, here.Cores), 0)), Memory: here.Offers(&rules), CPU: ProcessorClass(),
		Region: rules.Region, Batch: r.cfg.Batch != nil, Machine: r.machineID(),
	}
}

// matrixSpeed is the processor's, for protocol.Exchange.
var matrixSpeed = sync.OnceValue(func() uint32 {
	kernels, err := sandbox.Runner{}.MatrixKernels()
	if err != nil {
		return 0
	}
	return uint32(matrix.Speed(matrix.NewProcessor(kernels).Multiply, matrix.Int8, 192))
})

// usualExchange is how many bytes of reports travel in one exchange, unless a single one has more. Some lines are slow,
// and proxies refuse more than 1 MiB.
const usualExchange = 900 << 10

func reportSize(r *protocol.Report) int {
	n := 128 + len(r.Note) + len(r.Outputs) + len(r.States)
	for _, b := range r.Inline {
		n += 5 + len(b)
	}
	if r.Log != nil {
		n += len(r.Log.Stdout) + len(r.Log.Stderr)
	}
	return n
}

// exchange is what there is to say, and the attempts whose reports it has.
func (r *run) exchange(rules plan.Rules, want int) (protocol.Exchange, []*held) {
	native := rules.Native
	if r.cfg.Sense().Platform == (task.Platform{}) || len(native) > 0 && r.cfg.RunsNative != nil && !r.cfg.RunsNative() {
		native = nil // whoever allows them
	}
	x := protocol.Exchange{Kept: r.states.left(), Want: uint16(want), Aside: r.aside(), Allow: rules.Allow, AllowAll: rules.AllowAll && len(rules.Except) == 0, Native: native, Facts: r.facts(rules)}
	x.Meter = task.ImageSupport
	x.MatrixSpeed = matrixSpeed()
	r.link.noLarge = !r.runsLarge(&rules, x.Facts.Memory)
	if !r.link.noLarge {
		x.Meter = wasm.FolderLargeMeter
	}
	if len(native) > 0 && !r.link.largeTurn.on && r.cfg.RunsImages != nil && r.cfg.RunsImages() {
		x.ImageRoom = ImageRoom(&rules)
		if r.cfg.RunsImage2 != nil && !r.cfg.RunsImage2() {
			x.Meter, r.link.noImage2 = task.SetupSupport, true
		} else if !r.link.noLarge {
			x.Meter = task.Image3Support
		}
	}
	x.StrictImages, x.Private = true, true
	x.TensorRoom = uint64(shareOut(&rules).cache)
	r.offerCard(&x)
	x.Brief, x.KnownJobs, x.KnownProfile = true, r.knownJobs(time.Now()), r.profile.Changed
	queue := r.planned(time.Now())
	x.Prefer = r.learned.shares.Prefer(&rules, &queue, want)
	var reports []*held
	most := cmp.Or(r.link.most, protocol.MaxReports) // fewer if one of many was refused, to find out which
	room := usualExchange
	for _, h := range r.queue {
		if h.stage == plan.StageReportable && len(reports) < most {
			report := h.result.Report
			report.Log = h.log
			size := reportSize(&report)
			if len(reports) == 0 || size <= room {
				room -= size
				reports = append(reports, h)
				x.Reports = append(x.Reports, report)
				continue
			}
		}
		if len(x.Held) < protocol.MaxHeld {
			x.Held = append(x.Held, h.attempt.ID)
			if h.stage == plan.StageRunning && h.gauge.compiling() {
				x.Compiling = h.attempt.ID
			}
			if r.leaving && h.result == nil && !r.saved.has(h.attempt.ID) {
				x.Leave = append(x.Leave, h.attempt.ID)
			}
		}
	}
	if r.cfg.Batch != nil {
		r.describeBatch(&x, reports)
	}
	return x, reports
}

func (r *run) putOff(advised time.Duration, text string) {
	r.link.refusals++
	r.contact = plan.AfterRefusal(time.Now(), r.link.refusals, advised, r.cfg.Random.Uint32(), text)
}

func (r *run) unsend() {
	for _, h := range r.queue {
		if h.stage == plan.StageSent {
			h.stage = plan.StageReportable
		}
	}
}

func (r *run) noteMembers() error {
	if fingerprint := r.remote.Fingerprint(); fingerprint != r.link.Fingerprint {
		if err := r.journal.SetFingerprint(fingerprint); err != nil {
			return err
		}
		r.link.Fingerprint = fingerprint
	}
	members := r.remote.Members()
	if len(members) == 0 || slices.Equal(members, r.link.Members) {
		return nil
	}
	r.link.Members = members
	return r.journal.SetMembers(members)
}

func deadline(now time.Time, millis uint64) time.Time {
	return now.Add(time.Duration(min(millis, uint64(task.MaxDeadline))) * time.Millisecond)
}

// answered takes the answer to the request on its way. Until that is recorded, the request would be repeated.
func (r *run) answered(ctx context.Context, q *journal.Request, reply *protocol.Reply, err error) error {
	r.contact.Busy, r.link.failure = false, err
	var refusal *protocol.Error
	switch {
	case err != nil && ctx.Err() != nil:
		return nil // it is repeated at the next start
	case errors.Is(err, remote.ErrOtherCluster):
		return err
	case errors.As(err, &refusal):
		return r.refused(q, refusal)
	case err != nil:
		r.putOff(0, capital(err.Error())+".")
		return nil
	case q.Purpose == protocol.PurposeEnrol && reply.Done != nil:
		return r.enrolled()
	case q.Purpose == protocol.PurposeExchange && reply.Exchange != nil && len(reply.Exchange.Acks) == len(q.Reports):
		return r.exchanged(ctx, q, reply.Exchange)
	}
	r.putOff(0, "A coordinator sent a reply that does not match the request.")
	r.tell(EventRefused, nil, r.contact.Trouble)
	return nil
}

func (r *run) settled(a journal.Answer) error {
	if err := r.journal.Answered(r.link.Request.Number, a); err != nil {
		return err
	}
	r.link.Request = nil
	return nil
}

func (r *run) enrolled() error {
	if err := r.settled(journal.Answer{}); err != nil {
		return err
	}
	if err := r.journal.SetEnrolled(true); err != nil {
		return err
	}
	r.link.Enrolled, r.link.referred = true, r.link.offered
	r.link.refusals = 0
	r.contact = plan.Contact{} // the first exchange comes at once
	r.tell(EventEnrolled, nil, "")
	return r.noteMembers()
}

func (r *run) exchanged(ctx context.Context, q *journal.Request, x *protocol.ExchangeReply) error {
	now := time.Now()
	var reported []*held
	for _, id := range q.Reports {
		h := r.index[id]
		if h == nil || h.result == nil {
			return fmt.Errorf("attempt %d was reported, but the client has no result for it; please report this bug", id)
		}
		reported = append(reported, h)
	}
	if err := r.trail.add(reported, x.Acks); err != nil {
		return fmt.Errorf("trail: %w", err)
	}
	accepted := r.accept(now, x.Attempts, int(q.Want))
	a := journal.Answer{Acknowledged: q.Reports}
	for _, h := range accepted {
		a.Accepted = append(a.Accepted, journal.Held{Attempt: h.attempt, Deadline: h.deadline})
	}
	if err := r.settled(a); err != nil {
		return err
	}
	r.link.refusals, r.link.single = 0, 0
	r.link.most *= 2
	if r.link.most >= protocol.MaxReports {
		r.link.most = 0
	}
	r.found(x.Found)
	r.notePartners(x.PartnersVersion)
	r.takeBriefing(now, x.Briefing, accepted)
	for i, h := range reported {
		r.counts.count(x.Acks[i], &h.result.Report)
		r.send(Event{Kind: EventAcknowledged, Ack: x.Acks[i]}, h)
		switch {
		case x.Acks[i] == protocol.AckRefused && r.trouble.wasRefused():
			r.inTrouble(errors.New("the coordinator rejected several results in a row from this machine"))
		case x.Acks[i] == protocol.AckAccepted && h.result.Report.Failure == protocol.FailureNone && len(h.result.Report.Refuted) == 0:
			r.trouble.accepted()
			r.states.report(h.attempt.ID)
		}
		r.remove(h)
	}
	for _, h := range accepted {
		r.add(h)
		r.tell(EventAccepted, h, "")
	}
	for _, id := range x.Cancel {
		if h := r.index[id]; h != nil && !slices.Contains(accepted, h) {
			h.cancelled = true
		}
	}
	r.settleStates(ctx, x)
	if len(x.Attempts)+len(x.Acks) > 0 || r.carried.IsZero() {
		r.carried = now
	}
	if q.Want > 0 {
		r.link.largeTurn.note(now, x, r.link.noImage2 && !r.link.noLarge)
	}
	if x.Reason == task.ReasonOutdated && r.link.noImage2 {
		x.Reason = task.ReasonImage // an update would not help
	}
	if x.Reason == task.ReasonOutdated && r.link.noLarge {
		x.Reason = task.ReasonLarge
	}
	r.contact = plan.AfterReply(now, int(q.Want), x, now.Sub(r.carried))
	r.contact.Paused = r.link.paused
	r.passedBy(x.Reason)
	return r.noteMembers()
}

// accept takes new attempts, as many as were asked for. The cluster takes the others back when it hears what is held.
func (r *run) accept(now time.Time, attempts []protocol.Attempt, want int) []*held {
	var accepted []*held
	seen := map[task.AttemptID]bool{0: true}
	for _, a := range attempts {
		if seen[a.ID] || r.index[a.ID] != nil || len(accepted) == want || len(r.queue)+len(accepted) >= protocol.MaxHeld {
			continue
		}
		seen[a.ID] = true
		for _, name := range []*string{&a.Version.Project, &a.Version.App} {
			if task.CheckHandle(*name) != nil {
				*name = "" // it is given back, and the text reaches no log and no screen
			}
		}
		accepted = append(accepted, &held{attempt: a, since: now, deadline: deadline(now, a.DeadlineMillis)})
	}
	return accepted
}

func (r *run) refused(q *journal.Request, no *protocol.Error) error {
	switch no.Code {
	case protocol.CodeReusedNumber, protocol.CodeAlreadyDone:
		return r.overtake(no)
	case protocol.CodeWrongCluster, protocol.CodeVersion, protocol.CodeBadSignature:
		return no
	case protocol.CodeSession:
		// The session is too old. Reports are sent again, and recognized if they had arrived.
		r.link.Session, r.link.Request = nil, nil // the journal gives it up when the next one is opened
		r.again(no)
		return nil
	}
	if q.Purpose == protocol.PurposeEnrol {
		return errors.Join(no, r.settled(journal.Answer{})) // it would be refused for ever; the next start may have another referral
	}
	if err := r.settled(journal.Answer{}); err != nil {
		return err
	}
	r.unsend()
	r.tell(EventRefused, nil, no.Text)
	if no.Code == protocol.CodeUnknownKey && r.link.Enrolled {
		r.link.Enrolled = false
		r.again(no)
		return r.journal.SetEnrolled(false)
	}
	r.putOff(time.Duration(no.RetryMillis)*time.Millisecond, capital(no.Text))
	return r.isolate(q)
}

// again calls at once after a refusal that says what to do, and later when the same comes again.
func (r *run) again(no *protocol.Error) {
	if r.link.refusals > 0 {
		r.putOff(0, capital(no.Text))
		return
	}
	r.link.refusals++
	r.contact = plan.Contact{}
}

const maxSingle = 5 // how often a report is refused by itself before its result is given up

// isolate finds the report for which an exchange was refused, by halves, so that the others need not wait.
func (r *run) isolate(q *journal.Request) error {
	if len(q.Reports) == 0 {
		return nil
	}
	r.link.most = max(len(q.Reports)/2, 1)
	if len(q.Reports) > 1 {
		return nil
	}
	r.link.single++
	if r.link.single <= maxSingle {
		return nil
	}
	r.link.single = 0
	h := r.index[q.Reports[0]]
	if h.result.Report.Failure != protocol.FailureNone {
		return nil // it has no result that could be left out
	}
	return r.withdraw(h, "the task's report was rejected several times: "+r.contact.Trouble)
}

// ProcessorClass returns the class of this machine's processor. The last digits of native programs' results may depend on it.
func ProcessorClass() string {
	return task.ProcessorClass(runtime.GOARCH, cpuid.CPU.X64Level(), cpuid.CPU.VendorString)
}
