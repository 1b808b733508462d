package steer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/directory"
	"github.com/sheafgrid/sheaf/addons/desktop/partners"
	"github.com/sheafgrid/sheaf/addons/desktop/sharing"
	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

const (
	checkEvery  = time.Hour          // a partner's key
	giveUpAfter = 7 * 24 * time.Hour // since the last successful check
	lastChance  = 10 * time.Minute   // for a machine that has been off or offline for longer than giveUpAfter
	headStart   = 5 * time.Second    // how long partners wait at startup for the homes' current lists
	visitTick   = time.Minute
)

// Why a visit ends.
var (
	errWrongKey = errors.New("it does not have the key that your cluster agreed to")
	errMoved    = errors.New("its address has changed")
	errGivenUp  = errors.New("it has been unavailable for a week")
)

// unreachable reports whether an error may well go away by itself.
func unreachable(err error) bool {
	return !errors.Is(err, remote.ErrLocalAddress) && (errors.Is(err, remote.ErrUnreachable) || errors.Is(err, context.DeadlineExceeded))
}

// backoff returns the pause after a number of failures in a row.
func backoff(failures int) time.Duration { return min(time.Second<<min(failures, 12), tryAgain) }

// await waits for a token or a timeout, and reports whether ctx is still live.
func await(ctx context.Context, changed <-chan struct{}, timeout time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-changed:
	case <-time.After(timeout):
	}
	return ctx.Err() == nil
}

// attend looks after a partner until ctx is done or the partner is forgotten. A partner's errors never stop the client.
func (c *Client) attend(ctx context.Context, p *partner) {
	for began := time.Now(); ctx.Err() == nil && !c.listsRead() && time.Since(began) < headStart; {
		pace.Sleep(ctx, 50*time.Millisecond)
	}
	for failures := 0; ctx.Err() == nil; {
		v := visit{c: c, p: p}
		err := v.run(ctx)
		if ctx.Err() != nil || c.tidy(p, err) {
			return
		}
		if err == nil || errors.Is(err, errMoved) {
			failures = 0
		} else {
			failures++
			await(ctx, p.changed, backoff(failures))
		}
		for c.dormant(p) && await(ctx, p.changed, checkEvery) {
		}
	}
}

// dormant reports whether nothing needs doing for a partner. Its host key is kept in case the owner wants it again.
func (c *Client) dormant(p *partner) bool {
	c.at.Lock()
	defer c.at.Unlock()
	return p.done && p.listed && !p.overdue()
}

func (p *partner) overdue() bool { return time.Since(p.terms.Verified) > giveUpAfter }

// tidy records how a visit ended, deletes what is no longer needed, and reports whether the partner is forgotten.
func (c *Client) tidy(p *partner, why error) (forgotten bool) {
	c.at.Lock()
	if why != nil && !errors.Is(why, errMoved) {
		p.wrong = why
	}
	p.done = why == nil && !p.wanted
	dir, done := p.terms.Dir(c.Config.Dir), p.done
	erase := done && !p.listed || !p.wanted && p.overdue() || errors.Is(why, errGivenUp)
	c.at.Unlock()
	var err error
	switch {
	case erase:
		err = fsutil.RemoveAll(dir)
	case done:
		err = client.Trim(dir)
	case errors.Is(why, client.ErrCopied): // a partner can feign this, so its publishers and its traffic are remembered
		err = client.StartAnew(dir)
	}
	if err != nil {
		c.Config.Logger.Warn("cannot clean up a partner's directory", "error", err)
	}
	c.at.Lock()
	defer c.at.Unlock()
	defer c.nudge()
	if erase {
		p.terms.Verified = time.Time{}
	}
	forgotten = erase && !p.wanted
	if forgotten {
		c.lending.all = slices.DeleteFunc(c.lending.all, func(other *partner) bool { return other == p })
	}
	if forgotten || done {
		c.reviewPartners() // the others get its disk space
	}
	return forgotten
}

// visit is the life of one agent of a partner. The agent sends nothing about this machine until the partner has shown
// its key, unless it has tasks to return.
type visit struct {
	c     *Client
	p     *partner
	agent *client.Agent
	part  *sharing.Part
	terms partners.Agreement // with which the agent was opened

	lender    string // the key of the referral that the agent has
	verified  bool
	failures  int
	nextCheck time.Time
	listed    time.Time // when the partner's projects were fetched
	overdue   time.Time // since when the partner has had its last chance

	recheck atomic.Bool // the partner's list has changed, as it does when the partner is restored with a new key
	reopens atomic.Bool // the agent keeps its tasks when it ends
}

// run returns nil when the partner has everything back, or when ctx is done.
func (v *visit) run(ctx context.Context) (err error) {
	err = v.open()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	var ended error
	start := sync.OnceFunc(func() {
		v.update(func(p *partner) { p.part = v.part })
		running.Go(func() {
			defer cancel()
			ended = v.agent.Run(ctx)
		})
	})
	for err = v.step(ctx, start); err == nil && await(ctx, v.p.changed, v.pause()); {
		err = v.step(ctx, start)
	}
	v.reopens.Store(err != nil)
	cancel()
	running.Wait()
	return errors.Join(cmp.Or(err, ended), v.close())
}

func (v *visit) pause() time.Duration {
	if wait := time.Until(v.nextCheck); wait > 0 {
		return min(wait, visitTick)
	}
	return visitTick
}

// update changes the partner, and passes the consequences on to its agent.
func (v *visit) update(change func(*partner)) {
	v.c.at.Lock()
	defer v.c.at.Unlock()
	change(v.p)
	v.c.instruct(v.p)
}

func (v *visit) open() error {
	c, p := v.c, v.p
	c.at.Lock()
	if p.terms.Verified.IsZero() {
		p.terms.Verified = time.Now().Round(0)
	}
	v.terms = p.terms
	cfg := v.config()
	owed := cmp.Or(p.owed, c.Diary.Owed()[p.id.String()])
	c.at.Unlock()
	err := v.terms.Save(c.Config.Dir)
	if err != nil {
		return err
	}
	v.part = c.cores.JoinAsPartner(owed)
	cfg.Part, cfg.Room = v.part, &c.room
	v.agent, err = client.Open(cfg)
	if err != nil {
		v.part.Leave()
		return err
	}
	v.update(func(p *partner) { p.agent = v.agent })
	return nil
}

// config returns the configuration of the partner's agent. The caller holds Client.at.
func (v *visit) config() client.Config {
	c, cfg := v.c, v.c.Config
	cfg.AccountKey = cmp.Or(cfg.AccountKey, filepath.Join(cfg.Dir, "account.key"))
	cfg.Dir, cfg.Cluster, cfg.URLs, cfg.Referrer = v.terms.Dir(cfg.Dir), v.terms.Cluster.ID, v.terms.Cluster.URLs, v.terms.Referrer
	cfg.Rules, cfg.Random = c.partnerRules(v.p), rand.New(rand.NewPCG(c.random.Uint64(), c.random.Uint64()))
	cfg.Observe, cfg.Trail = c.observer(v.p.name), ""
	cfg.Logger = cfg.Logger.With(slog.String("partner", v.p.name))
	cfg.Code = nil   // the sandbox still uses the cache, but a partner's small allowance must not resize it
	cfg.Shared = nil // a partner must not fill it, or learn what is in it
	cfg.Card = nil   // a GPU's driver is outside the sandbox
	if runner, ok := cfg.Sandbox.(sandbox.Runner); ok {
		runner.Card = nil
		cfg.Sandbox = runner
	}
	returns := cfg.Returns
	cfg.Returns = func() bool { return v.reopens.Load() || returns != nil && returns() }
	cfg.PartnersChanged = v.watchList()
	return cfg
}

// watchList returns the agent's callback for new versions of the partner's list. One change per tick has the key checked
// at once. Further changes wait for the next tick, so that a partner cannot flood this machine with checks.
func (v *visit) watchList() func(version uint32) {
	var woken time.Time
	first := true // that version is not a change
	return func(uint32) {
		v.recheck.Store(true)
		if !first && time.Since(woken) >= visitTick {
			woken = time.Now()
			signal(v.p.changed)
		}
		first = false
	}
}

func (v *visit) close() error {
	v.c.at.Lock()
	n, sum := v.agent.Status().Counts, &v.c.lending.counts
	sum.Computed, sum.Failed, sum.Acknowledged = sum.Computed+n.Computed, sum.Failed+n.Failed, sum.Acknowledged+n.Acknowledged
	v.p.kept = v.agent.Kept()
	v.p.agent, v.p.part, v.p.owed = nil, nil, v.part.Owed()
	v.c.at.Unlock()
	v.part.Leave()
	return v.agent.Close()
}

// step does whatever is due, and calls start once the agent may run. An error ends the visit.
func (v *visit) step(ctx context.Context, start func()) error {
	v.c.at.Lock()
	terms, wanted, overdue := v.p.terms, v.p.wanted, v.p.overdue()
	v.c.at.Unlock()
	barred := v.c.Barred() || v.agent.Status().Barred
	if !overdue || barred || v.overdue.IsZero() {
		v.overdue = time.Now()
	}
	switch {
	case !slices.Equal(terms.Cluster.URLs, v.terms.Cluster.URLs) || terms.Referrer != v.terms.Referrer:
		return errMoved
	case time.Since(v.overdue) > lastChance:
		return errGivenUp
	case !wanted:
		start()
		return nil
	case barred:
		return nil
	}
	if v.recheck.Load() || !time.Now().Before(v.nextCheck) || overdue {
		v.checkKey(ctx)
	}
	if !v.verified {
		return nil
	}
	if key := terms.Referral.Cluster.Key; key != v.lender {
		v.lender = key
		v.agent.Refer(terms.Referral.Signed)
	}
	v.listProjects(ctx)
	start()
	return nil
}

// checkKey makes sure that the partner's own list is signed with the key in the agreement. Nothing else in that list is
// used: neither its partners nor its successor.
func (v *visit) checkKey(ctx context.Context) {
	v.recheck.Store(false)
	signed, _, err := v.agent.ReadPartners(ctx)
	if ctx.Err() != nil {
		return
	}
	if err == nil || protocol.HasCode(err, protocol.CodeNotFound) {
		err = nil
		if !partners.ShowsKey(signed, v.terms.Cluster.ID, v.terms.Cluster.Key) {
			err = fmt.Errorf("%w. If it was restored from a backup, your cluster's operator must add it again", errWrongKey)
		}
	}
	if err != nil {
		v.failures++
		v.nextCheck = time.Now().Add(backoff(v.failures))
		v.update(func(p *partner) { p.wrong, p.keyWrong = err, p.keyWrong || errors.Is(err, errWrongKey) })
		return
	}
	v.verified, v.failures, v.nextCheck = true, 0, time.Now().Add(checkEvery)
	var terms partners.Agreement
	v.update(func(p *partner) {
		p.wrong, p.keyWrong, p.terms.Verified = nil, false, time.Now().Round(0)
		terms = p.terms
	})
	err = terms.Save(v.c.Config.Dir)
	if err != nil {
		v.c.Config.Logger.Warn("cannot save a partner's agreement", "error", err)
	}
}

// listProjects fetches the names of the partner's projects if the owner allows all but some, so that the agent can ask
// for the others by name. It looks more often while the partner has work that the agent did not ask for.
func (v *visit) listProjects(ctx context.Context) {
	interval := checkEvery
	if v.agent.Status().PassedBy == task.ReasonNotAllowed {
		interval = visitTick / 2
	}
	if len(v.agent.Rules().Except) == 0 || time.Since(v.listed) < interval {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, directory.Patience)
	defer cancel()
	projects, err := ReadProjects(ctx, v.agent.Read, nil)
	if err != nil {
		return // the next step tries again
	}
	v.listed = time.Now()
	v.update(func(p *partner) {
		p.projects = nil
		for _, project := range projects {
			p.projects = append(p.projects, project.Name)
		}
	})
}
