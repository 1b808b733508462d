package client

import (
	"slices"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/platform/usage"
	"github.com/sheafgrid/sheaf/internal/sandbox"
)

// Cores are those of one machine, for several agents: each works for a cluster of its own, and they share the cores by
// weight (plan.Divide). Together they never run more tasks than the owner's rules allow: an agent gets a core only once
// another has let go of it.
//
// The zero value can be used. Its methods may be called from any goroutine.
type Cores struct {
	room room // that other programs leave to all tasks

	mu    sync.Mutex
	at    time.Time // until then it was counted what each had
	most  int       // tasks that the rules allow at once, as an agent found last
	parts []*Part
	idle  bool // partners without a share can get cores

	day   string
	moved map[string]uint64 // bytes that went over the network on that day, by data directory
}

// Part is what one agent has of them.
type Part struct {
	cores   *Cores
	changed chan struct{} // holds one token when it may have more, or must have less
	claim   plan.Claim
	may     int           // tasks that it may run, as it was told last
	holds   int           // cores that the others cannot have now
	shares  map[*Part]int // of a partner: its percentage of each home's part
}

// Join adds an agent. owed is what Owed said when it last ended.
func (c *Cores) Join(weight int, owed time.Duration) *Part {
	return c.join(plan.Claim{Weight: weight, Owed: owed})
}

// JoinAsPartner adds an agent that gets only idle time, until Borrow gives it shares.
func (c *Cores) JoinAsPartner(owed time.Duration) *Part {
	return c.join(plan.Claim{Partner: true, Owed: owed})
}

func (c *Cores) join(claim plan.Claim) *Part {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := &Part{cores: c, changed: make(chan struct{}, 1), claim: claim}
	c.parts = append(c.parts, p)
	return p
}

// change settles the time up to now, calls apply under the lock, and wakes the agents that are affected.
func (c *Cores) change(apply func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pass(time.Now())
	apply()
	c.call(nil)
}

// Weigh changes the weight against the other parts.
func (p *Part) Weigh(weight int) {
	p.cores.change(func() { p.claim.Weight = weight })
}

// Borrow sets a partner's shares, as percentages of other parts. It keeps the map.
func (p *Part) Borrow(shares map[*Part]int) {
	p.cores.change(func() {
		p.shares = shares
		p.wake()
	})
}

// Leave gives the part back. Its agent's Run must have returned.
func (p *Part) Leave() {
	c := p.cores
	c.change(func() {
		c.parts = slices.DeleteFunc(c.parts, func(other *Part) bool { return other == p })
	})
}

// Owed is the computing time that it got less than its due.
func (p *Part) Owed() time.Duration {
	p.cores.mu.Lock()
	defer p.cores.mu.Unlock()
	return p.claim.Owed
}

// ask says what the agent may have now, before it decides. most is how many tasks the rules allow on the machine now,
// full how many at best, and runs how many of its own run.
func (p *Part) ask(now time.Time, most, full, runs int) plan.Shared {
	c := p.cores
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pass(now)
	c.most, p.claim.Runs = most, runs
	i := slices.Index(c.parts, p)
	if i < 0 {
		return plan.Shared{Others: most, Due: 1} // it has left
	}
	claims := c.claims()
	p.may = min(plan.Divide(most, claims)[i], c.left(p))
	p.holds = max(p.may, runs)
	shared := plan.ShareOf(claims, i, p.may, most, full)
	if shared.Due == 0 {
		p.holds = max(most, runs) // it has the machine to itself
	}
	c.call(p)
	return shared
}

func (p *Part) tell(now time.Time, runs int, claim plan.Claim) {
	c := p.cores
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pass(now)
	p.claim.Runs, p.claim.Wants, p.claim.Urgent = runs, claim.Wants, claim.Urgent
	p.holds = runs // it begins nothing before it asks again
	for _, other := range c.parts {
		if other != p && other.claim.Partner && (claim.Memory < p.claim.Memory || claim.Memory > p.claim.Memory && other.claim.Memory > 0) {
			other.wake() // it can use more memory, or may have to free some
		}
	}
	p.claim.Memory = claim.Memory
	c.call(nil)
}

// pass counts what each had since the last time. The caller holds mu, here and below.
func (c *Cores) pass(now time.Time) {
	if d := now.Sub(c.at); !c.at.IsZero() && d > 0 {
		claims := c.claims()
		plan.Pass(d, c.most, claims)
		for i, p := range c.parts {
			p.claim = claims[i]
		}
	}
	c.at = now
}

func (c *Cores) claims() (claims []plan.Claim) {
	for _, p := range c.parts {
		claim := p.claim
		claim.Loans = nil
		for i, home := range c.parts {
			if percent := p.shares[home]; percent > 0 {
				claim.Loans = append(claim.Loans, plan.Loan{Home: i, Percent: percent})
			}
		}
		claims = append(claims, claim)
	}
	return claims
}

func (c *Cores) left(p *Part) int {
	left := c.most + p.holds
	for _, part := range c.parts {
		left -= part.holds
	}
	return max(left, 0)
}

// call has agents decide again that may run more or fewer tasks than they were told, but for the one that is deciding.
func (c *Cores) call(deciding *Part) {
	claims, wasIdle := c.claims(), c.idle
	c.idle = plan.HasIdleTime(c.most, claims)
	for i, may := range plan.Divide(c.most, claims) {
		if p := c.parts[i]; p != deciding && (min(may, c.left(p)) != p.may || p.claim.Partner && c.idle != wasIdle) {
			p.wake()
		}
	}
}

func (p *Part) wake() {
	select {
	case p.changed <- struct{}{}:
	default: // a token is there already
	}
}

// transferred records a day's traffic for the agent in dir, and returns the total. That includes agents that have ended,
// because partners come and go.
func (c *Cores) transferred(dir, day string, bytes uint64) (all uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if day != c.day {
		c.day, c.moved = day, map[string]uint64{}
	}
	c.moved[dir] = max(c.moved[dir], bytes)
	for _, n := range c.moved {
		all += n
	}
	return all
}

func (r *run) runs() (n int) {
	for _, h := range r.queue {
		if h.stage == plan.StageRunning {
			n++
		}
	}
	return n
}

// room is how many processors other programs leave to tasks. A task that finds none is paused. The lowest priority is
// not enough: kernels first share processors between sessions or services. Agents on one machine share the room.
type room struct {
	mu    sync.Mutex
	read  func() (usage.Machine, error) // nil: priority has to do
	tasks []*sandbox.Hold               // that have started, the earliest first: it is the last to make way
	at    time.Time
	last  usage.Machine               // as it was at that time
	fit   int                         // how many tasks have found a processor since the reading before
	lacks map[*sandbox.Hold]time.Time // since when there is none for a task
}

const roomEvery = 250 * time.Millisecond // how often a running task looks whether there is a processor for it

const crowdedAfter = 3 * time.Second // how long a task must wait for a processor until its owner hears of it

func roomOf(cfg *Config) *room {
	r := &room{}
	if cfg.Part != nil {
		r = &cfg.Part.cores.room
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.read = cfg.Processors
	return r
}

func (r *room) enter(task *sandbox.Hold) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.tasks = append(r.tasks, task)
}

func (r *room) leave(task *sandbox.Hold) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.tasks = slices.DeleteFunc(r.tasks, func(t *sandbox.Hold) bool { return t == task })
	delete(r.lacks, task)
}

// crowded reports whether a task has stood still for a while because others need all processors.
func (r *room) crowded(task *sandbox.Hold, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	since, lacks := r.lacks[task]
	return lacks && now.Sub(since) >= crowdedAfter
}

// has reports whether there is a processor for a task. One that does not yield always has one.
func (r *room) has(task *sandbox.Hold, yields bool, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.read == nil {
		return true
	}
	if task.Paused() || !yields {
		delete(r.lacks, task)
		return true
	}
	if age := now.Sub(r.at); age < 0 || age >= roomEvery*9/10 { // timers are not exact
		r.look(now, age)
	}
	before := 0
	for _, t := range r.tasks {
		if t == task {
			break
		}
		if !t.Paused() {
			before++
		}
	}
	if before < r.fit {
		delete(r.lacks, task)
		return true
	}
	if _, known := r.lacks[task]; !known {
		if r.lacks == nil {
			r.lacks = map[*sandbox.Hold]time.Time{}
		}
		r.lacks[task] = now
	}
	return false
}

// look measures. A processor counts that other programs left for half of the time.
func (r *room) look(now time.Time, age time.Duration) {
	next, err := r.read()
	if first := r.at.IsZero(); err != nil || first || age <= 0 {
		r.fit = len(r.tasks) // until it is known
	} else {
		left := usage.Left(r.last, next)
		// Short tasks spend most of their time starting and ending, and must not make way for that. But no low priority
		// covers it, so where others are at work it may have been taken from them.
		if usage.Others(r.last, next) < age/2 {
			left += usage.Own(r.last, next)
		}
		r.fit = int((left + age/2) / age)
	}
	r.at, r.last = now, next
}
