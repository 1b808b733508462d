package referee

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/account"
	"github.com/sheafgrid/sheaf/publisher/local"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

const (
	pollEvery = 250 * time.Millisecond // for one job; a standing referee asks a quarter as often
	// stay is how long a referee that was killed holds results back.
	stay = 45 * time.Second
	// grace is the same for one that leaves. Other referees of the scope renew their attendance within that time.
	grace = 5 * time.Second
	// A ruling may take a few times as long as the job has run. That is enough to wait for a core and compute a task twice.
	rulingAges      = 4
	leastRulingTime = 5 * time.Minute
	// desertedFor is the least time for which a job waits for new volunteers once all of them have been convicted.
	desertedFor task.Millis = 20_000
)

// Serve is the referee of a scope until ctx ends. It returns earlier if the cluster refuses it, or if the scope is one job
// that this machine cannot repeat, since another referee might.
func (r *Referee) Serve(ctx context.Context, scope protocol.Scope) error {
	return r.serve(ctx, scope, func([]protocol.Case) bool { return true })
}

// serve is Serve for as long as goOn accepts the docket, which is empty if it cannot be read.
func (r *Referee) serve(ctx context.Context, scope protocol.Scope, goOn func([]protocol.Case) bool) error {
	session, release := r.account.Borrow() // behind the requests for hundreds of other jobs, the attendance would lapse
	defer release()
	defer leave(ctx, session, scope)
	ctx, stop := context.WithCancelCause(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop(nil)
	wg.Go(func() { stop(r.attend(ctx, session, scope)) })

	hearings, shared, every := map[protocol.TaskName]*hearing{}, &budget{}, pollEvery
	if scope.Job.IsZero() {
		every *= 4
	}
	pause := r.account.Pacer(ctx, scope.Job, every)
	for {
		cases, err := account.Get[[]protocol.Case](ctx, r.account, scope.DocketPath())
		if refused(err) || !goOn(cases) {
			return err
		}
		for name, h := range hearings {
			if err == nil && !slices.ContainsFunc(cases, func(c protocol.Case) bool { return nameOf(c) == name }) {
				h.stop()
				prune()
				delete(hearings, name)
			}
		}
		for _, c := range cases {
			if hearings[nameOf(c)] == nil && (c.Sampled || len(c.Disputes) > 0) {
				h := &hearing{cases: make(chan protocol.Case, 1), budget: shared, scope: scope}
				hearings[nameOf(c)] = h
				heard, cancel := context.WithCancel(ctx)
				h.stop = cancel
				wg.Go(func() {
					if err := h.run(heard, r, c); err != nil && heard.Err() == nil {
						stop(err)
					}
				})
			}
			if h := hearings[nameOf(c)]; h != nil {
				h.tell(c)
			}
		}
		if !pause() {
			return context.Cause(ctx)
		}
	}
}

// nameOf identifies a case by its job and level.
func nameOf(c protocol.Case) protocol.TaskName {
	return protocol.TaskName{Job: c.Job, Task: uint64(c.Level)}
}

// refused reports whether an error is the cluster's answer, so that repeating the request would not help.
func refused(err error) bool {
	return slices.Contains([]publisher.Code{publisher.CodeNotAllowed, publisher.CodeNotFound}, publisher.CodeOf(err))
}

// passing reports whether an error only means that the results have changed, or that the cluster is briefly away.
func passing(err error) bool {
	return errors.Is(err, errIncomplete) || protocol.HasCode(err, protocol.CodeConflict) || publisher.CodeOf(err) == publisher.CodeUnavailable
}

// attend keeps telling the cluster that the referee is present.
func (r *Referee) attend(ctx context.Context, session *remote.Session, scope protocol.Scope) error {
	for {
		_, err := session.Call(ctx, protocol.PurposeAttend, protocol.Attend{Scope: scope, Stay: task.Millis(stay.Milliseconds())})
		if refused(err) || !pace.Sleep(ctx, min(r.account.Pause(grace-time.Second), stay/2)) {
			return err
		}
	}
}

// leave tells the cluster not to wait for the referee. If that fails, the cluster stops waiting a little later.
func leave(ctx context.Context, session *remote.Session, scope protocol.Scope) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*time.Second)
	defer cancel()
	_, _ = session.Call(ctx, protocol.PurposeAttend, protocol.Attend{Scope: scope, Stay: task.Millis(grace.Milliseconds())})
}

// hearing looks after one level of a running job.
type hearing struct {
	sampler
	scope  protocol.Scope
	cases  chan protocol.Case // holds the latest news
	stop   context.CancelFunc
	budget *budget
	view   protocol.JobView // of the job, or of its chain
	ahead  func()           // stops precompute, if that has started
	unable error            // why this machine cannot repeat the tasks
	asked  uint64           // the disputes so far
	ruled  task.Digest      // the root of the results that the latest mismatches were reported for
}

func (h *hearing) tell(c protocol.Case) {
	h.forget()
	h.cases <- c
}

// forget drops news that is out of date.
func (h *hearing) forget() {
	select {
	case <-h.cases:
	default:
	}
}

// run follows the level until ctx ends. It returns an error only if the referee of a single job should leave.
func (h *hearing) run(ctx context.Context, r *Referee, first protocol.Case) error {
	h.level, h.failed, h.job = first.Level, validation.Round(first.Round), r.newJob(first.Job, nil, nil)
	if h.scope.Job.IsZero() {
		h.budget = &budget{}
	}
	h.unable = h.open(ctx)
	for passing(h.unable) && pace.Sleep(ctx, grace) {
		h.close()
		h.unable = h.open(ctx)
	}
	defer h.close()
	defer h.stopAhead()
	for failures := 0; h.unable == nil || h.scope.Job.IsZero(); {
		var c protocol.Case
		select {
		case <-ctx.Done():
			return nil
		case c = <-h.cases:
		}
		if h.ahead == nil && c.Sampled && !c.Complete && h.unable == nil {
			h.ahead = inBackground(ctx, h.precompute)
		}
		var err error
		switch {
		case len(c.Disputes) > 0:
			err = h.settle(ctx, c)
		case c.Sampled && c.Complete:
			err = h.certify(ctx, c)
			h.stopAhead()
		case c.Sampled && c.Deserted >= desertedFor && !h.scope.Job.IsZero(): // otherwise nobody is waiting
			err = h.abandon(ctx, c)
		}
		failures++
		if err == nil || passing(err) {
			failures = 0
		} else if failures > 2 {
			h.unable = err
		}
	}
	return h.unable
}

func (h *hearing) stopAhead() {
	if h.ahead != nil {
		h.ahead()
		h.ahead = nil
	}
}

func (h *hearing) open(ctx context.Context) (err error) {
	if h.view, err = h.jobView(ctx, h.id); err != nil {
		return err
	}
	j, err := h.openJob(ctx, h.view)
	if err != nil {
		return err
	}
	h.job, h.pooled = j, h.Stream != nil
	if err := j.takeRecord(ctx); err != nil {
		return err
	}
	if size := protocol.Counted(j.spec).Inputs; size > j.maxForeignInputs() && h.scope.Job.IsZero() && !j.patient() {
		return fmt.Errorf("its inputs have %s, too much for a standing referee", quantity.BytesText(size))
	}
	if size := j.spec.Limits.Tensors; size > local.Memory() && h.scope.Job.IsZero() && !j.patient() {
		return fmt.Errorf("its tensors need %s, more than this machine's memory", quantity.BytesText(size))
	}
	if h.level >= j.spec.Levels() {
		return fmt.Errorf("%w: job %s has no level %d", publisher.ErrAnswer, h.id, h.level)
	}
	if h.native(h.level) && !h.scope.AllowsNative(h.view.Project) {
		return fmt.Errorf("%w: job %s has a native program, which this referee may not run for its project", publisher.ErrAnswer, h.id)
	}
	if !h.scope.Job.IsZero() && h.scope.Job != h.id {
		h.view, err = h.jobView(ctx, h.scope.Job)
	}
	if err := cmp.Or(err, h.prepare(ctx)); err != nil || h.level > 0 || h.pooled {
		return err
	}
	return h.prefetch(ctx)
}

// settle rules on disputed tasks. It computes them afresh, because a quick answer would reveal that a task was drawn.
func (h *hearing) settle(ctx context.Context, c protocol.Case) error {
	disputes := c.Disputes
	able := h.unable == nil && h.asked < h.disputeBudget()
	if able {
		disputes = disputes[:min(len(disputes), 4*h.Cores)] // a conviction may make the others unnecessary
	}
	rulings, errs := make([][]protocol.Ruling, len(disputes)), make([]error, len(disputes))
	var below map[uint64]result
	if able && h.level > 0 {
		var err error
		_, below, err = h.readLevel(ctx, h.level-1, true, func(i uint64, _ result) bool { return slices.Contains(disputes, i/uint64(h.spec.Reduce.FanIn)) })
		if err != nil {
			return err
		}
	}
	h.each(len(disputes), func(k int) {
		if able && disputes[k] < h.spec.Count(h.level) {
			rulings[k], errs[k] = h.rulings(ctx, disputes[k], below)
		}
		if rulings[k] == nil { // votes decide
			rulings[k] = []protocol.Ruling{{Index: disputes[k]}}
		}
	})
	if slices.Contains(errs, errUnstable) {
		h.unable = errUnstable
		return nil
	}
	h.asked += uint64(len(disputes))
	if slices.Contains(errs, errOutOfTime) { // votes will be quicker
		h.asked = max(h.asked, h.disputeBudget())
	}
	all := slices.Concat(rulings...)
	err := h.rule(ctx, h.level, 0, all[:min(len(all), protocol.MaxRulings)]) // any others stay on the docket
	h.forget()
	return err
}

// rulings computes and repeats a disputed task, or one of its requests. It returns none if that fails.
func (h *hearing) rulings(ctx context.Context, i uint64, below map[uint64]result) ([]protocol.Ruling, error) {
	if !h.patient() && !h.examination() {
		var stop context.CancelFunc
		ctx, stop = context.WithTimeoutCause(ctx, max(leastRulingTime, rulingAges*time.Duration(h.age(h.view))*time.Millisecond), errOutOfTime)
		defer stop()
	}
	if h.byRequest() {
		rulings, err := h.rejections(ctx, i)
		return rulings, cmp.Or(context.Cause(ctx), err)
	}
	got, err := h.compute(ctx, h.level, i, below, 0)
	if err == nil && got.Exit != task.ExitFailed {
		if err = h.repeat(ctx, i, below, got); err == nil {
			if h.level == 0 { // so that the sample need not compute it again
				h.edit(0, false, func(x *levelRecord) { x.Own[i] = got })
			}
			return []protocol.Ruling{{Index: i, Outcome: got.Outcome, Work: got.Work}}, nil
		}
	}
	return nil, cmp.Or(context.Cause(ctx), err)
}

// examination reports whether the job checks another job's results. It then needs a ruling for every erratum.
func (j *job) examination() bool { return j.spec.Split.Kind == task.SplitExams }

// disputeBudget returns how many disputes the referee settles.
func (h *hearing) disputeBudget() uint64 {
	if h.examination() {
		return math.MaxUint64
	}
	return validation.DisputeBudget(h.spec.Count(h.level))
}

// certify samples a complete level. If the sample has wrong results, it has them replaced, unless that has been tried
// often enough, or cannot succeed.
func (h *hearing) certify(ctx context.Context, c protocol.Case) error {
	end := protocol.EndSample{Job: h.id, Level: h.level, Reopened: c.Reopened}
	if h.unable == nil {
		before := h.state(h.level).Suspects
		x, err := h.sample(ctx, h.budget, h.age(h.view))
		if err != nil {
			return err
		}
		if x.Wanted == 0 && len(x.Wrong) == 0 { // the cause may pass, or another referee may do better
			return errors.New(x.Why)
		}
		// A task that keeps failing is reopened again only in a hearing's first report.
		replaceable := slices.ContainsFunc(x.Wrong, func(m Mismatch) bool { return !m.Failed || h.ruled.IsZero() || !slices.Contains(before, m.Index) })
		if replaceable && x.Root != h.ruled && x.Round < validation.LastRound {
			h.Say("In the sample of job %s, %s. Their work is being computed again.", h.id, describe(x.Wrong))
			h.budget.renew()
			if err = h.report(ctx, h.level, x); err == nil {
				h.ruled = x.Root
			}
			return err
		}
		end.Certificate = x.certificate(h.account.Remote.Contact().View.Version)
	}
	_, err := h.account.Call(ctx, protocol.PurposeEndSample, end)
	return err
}

// abandon stops a job for which only convicted volunteers are left.
func (h *hearing) abandon(ctx context.Context, c protocol.Case) error {
	h.edit(h.level, true, func(x *levelRecord) {
		x.Why = "every volunteer who could finish it has been caught returning wrong results, so it was stopped. Submit it again when other volunteers have joined"
	})
	_, err := h.account.Call(ctx, protocol.PurposeEndSample, protocol.EndSample{Job: h.id, Level: h.level, Reopened: c.Reopened, Certificate: protocol.Certificate{Refuted: true}})
	return err
}

// report sends the rulings on a sample's mismatches.
func (j *job) report(ctx context.Context, level uint8, x levelRecord) error {
	var rulings []protocol.Ruling
	for _, m := range x.Wrong {
		rulings = append(rulings, m.Ruling)
	}
	return j.rule(ctx, level, x.Round+1, rulings)
}

func (j *job) rule(ctx context.Context, level uint8, round validation.Round, rulings []protocol.Ruling) error {
	here := local.Class()
	_, err := j.account.Call(ctx, protocol.PurposeRule, protocol.Rule{Job: j.id, Level: level, Round: uint8(round), Arch: here.Arch, CPU: here.CPU, Rulings: rulings})
	if err != nil {
		return fmt.Errorf("reporting wrong results of job %s: %w", j.id, err)
	}
	return nil
}

// inBackground runs fn in its own goroutine. stop cancels it, waits until it has returned, and may be called again.
func inBackground(ctx context.Context, fn func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var done sync.WaitGroup
	done.Go(func() { fn(ctx) })
	return func() {
		cancel()
		done.Wait()
	}
}

// Follow is the referee of a running job until the returned function is called. A job under older rules has no referee.
func (r *Referee) Follow(ctx context.Context, v protocol.JobView) (stop func()) {
	return inBackground(ctx, func(ctx context.Context) {
		sampled := v.Sample != nil || v.Chain != nil
		for again := sampled; again; again = v.Chain != nil && r.awaitNextStep(ctx, v.Job) {
			if err := r.Serve(ctx, protocol.Scope{Job: v.Job}); ctx.Err() == nil {
				r.Say("This machine cannot be the referee of job %s: %v.", v.Job, err)
			}
		}
	})
}

// awaitNextStep waits until a chain begins another step, which this machine may be able to repeat. It reports false if
// no step is left, or if ctx ends.
func (r *Referee) awaitNextStep(ctx context.Context, chain task.JobID) bool {
	for before := -1; before != 0 && pace.Sleep(ctx, pollEvery); {
		v, err := r.jobView(ctx, chain)
		if err != nil || v.Chain == nil {
			continue
		}
		left := 0
		for _, step := range v.Chain.Steps {
			if len(step.Rounds) == 0 {
				left++
			}
		}
		if left < before {
			return true
		}
		before = left
	}
	return false
}
