package steer

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/sharing"
	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/task"
)

const Folder = "clusters" // where the data folders of further clusters are, in the client's own, named by their ids

// cluster is one that the machine computes for, or has just left. Client.at guards its fields, but for the last.
type cluster struct {
	id   task.ClusterID // zero: the first one, whose data are in the client's own folder
	name string         // as control.Full wants it: "" for the first one
	url  string         // by which it was joined
	lent bool           // it is a partner, which the owner did not join

	watch *listWatch    // of the latest agent; nil for a partner
	agent *client.Agent // the latest; nil: none could be opened yet
	part  *sharing.Part // of the cores, while the agent runs
	owed  time.Duration // when it ended
	over  bool          // it ended, and nothing is left to do
	wrong error         // why it ended otherwise

	interrupt func() // ends the running agent

	copied bool      // another machine uses the keys in its folder, so it needs new ones
	anew   bool      // it got them
	again  time.Time // not to be tried before

	asks sync.Mutex // guards last
	last asked
}

func (k *cluster) runs() bool { return k.part != nil }

const tryAgain = 10 * time.Minute // when a cluster's agent that failed is started again, while others go on

// Open takes the data folder for the first cluster. The caller must Close it.
func (c *Client) Open() (err error) {
	c.all, c.changed = []*cluster{{}}, make(chan struct{}, 1)
	c.rules = c.Config.Rules
	c.random = rand.New(rand.NewPCG(c.Config.Random.Uint64(), c.Config.Random.Uint64()))
	if feel := c.Config.Feel; feel != nil {
		var one sync.Mutex
		c.Config.Feel = func(now time.Time, when *plan.Conditions) plan.Senses {
			one.Lock()
			defer one.Unlock()
			return feel(now, when)
		}
	}
	c.memberships.dir = c.Config.Dir
	c.memberships.all, err = LoadMemberships(c.Config.Dir)
	if err != nil {
		return err
	}
	folders, err := os.ReadDir(filepath.Join(c.Config.Dir, Folder))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, f := range folders { // also of clusters that were left: they may still have something to give back
		if id, err := task.ParseClusterID(f.Name()); err == nil && !c.rules.Has(id) {
			c.all = append(c.all, &cluster{id: id, name: f.Name()})
		}
	}
	c.join()
	owed := c.Diary.Owed()
	for _, k := range c.all {
		k.owed = owed[k.id.String()]
	}
	defer c.loadLists()
	if c.Setup && len(c.Config.URLs) == 0 {
		return c.openOrWait()
	}
	return c.open(c.all[0])
}

// join adds the clusters that are new in the rules. The caller holds at.
func (c *Client) join() {
	for i := range c.rules.Clusters {
		r := &c.rules.Clusters[i]
		at := slices.IndexFunc(c.all, func(k *cluster) bool { return k.id == r.ID })
		if at < 0 {
			at, c.all = len(c.all), append(c.all, &cluster{id: r.ID})
		}
		c.all[at].name, c.all[at].url = r.Name(), r.URL
	}
}

func (c *Client) open(k *cluster) error {
	if k.agent != nil {
		if err := k.agent.Close(); err != nil {
			return err
		}
		k.agent = nil
	}
	cfg := c.Config
	cfg.Rules, cfg.Random = c.rules.Of(k.id), rand.New(rand.NewPCG(c.random.Uint64(), c.random.Uint64()))
	if !k.id.IsZero() {
		cfg.Dir, cfg.Cluster, cfg.URLs = filepath.Join(cfg.Dir, Folder, k.id.String()), k.id, nil
		if k.url != "" {
			cfg.URLs = []string{k.url}
		}
		cfg.PlainHTTP = cfg.PlainHTTP || strings.HasPrefix(k.url, "http://") // its owner agreed when it was joined
		cfg.Referee, cfg.Trail = "", ""
	}
	if k.copied {
		if err := client.StartAnew(cfg.Dir); err != nil {
			return err
		}
		k.copied, k.anew = false, true
		cfg.Logger.Warn("another machine is using a copy of this data directory, so this machine gets new keys and a new name", "folder", cfg.Dir)
	}
	if k.url != "" {
		if err := rememberAddress(cfg.Dir, k); err != nil {
			return err
		}
	}
	var err error
	cfg.URLs, cfg.Referrer, err = c.route(k, cfg.Dir, cfg.URLs)
	if err != nil {
		return err
	}
	cfg.FoundIn = c.memberships.of(k.id).FoundIn
	k.watch = &listWatch{changed: make(chan struct{}, 1)}
	cfg.Observe, cfg.PartnersChanged = c.observer(k.name), k.watch.announce
	part := c.cores.Join(c.rules.WeightOf(k.id), k.owed)
	cfg.Part, cfg.Room = part, &c.room
	agent, err := client.Open(cfg)
	if err != nil {
		part.Leave()
		return err
	}
	k.agent, k.part, k.over, k.wrong = agent, part, false, nil
	return nil
}

// observer returns the Config.Observe for the agent of the named cluster.
func (c *Client) observer(name string) func(client.Event) {
	observe := c.Config.Observe
	return func(e client.Event) {
		e.Cluster = name
		if e.Project != "" {
			e.Project = control.Full(e.Project, name)
		}
		c.Event(e)
		observe(e)
	}
}

// Close gives the data folders back. Run must have returned.
func (c *Client) Close() error {
	c.at.Lock()
	defer c.at.Unlock()
	errs := []error{c.release()}
	for _, k := range c.all {
		if k.agent != nil {
			errs = append(errs, k.agent.Close())
		}
	}
	return errors.Join(errs...)
}

// Kept returns how many tasks remain for the next start. Run must have returned.
func (c *Client) Kept() (n int) {
	for _, m := range c.members() {
		if m.agent != nil {
			n += m.agent.Kept()
		}
	}
	c.at.Lock()
	defer c.at.Unlock()
	for _, p := range c.lending.all {
		n += p.kept
	}
	return n
}

type end struct {
	of  *cluster
	err error
}

// Run computes for every cluster in the rules until ctx ends, or until the owner wanted it to finish and it has. An
// error of one cluster ends it only where no other goes on.
func (c *Client) Run(ctx context.Context) error {
	if !c.awaitCluster(ctx) {
		return c.failed()
	}
	ctx, cancel := context.WithCancel(ctx)
	awaitPartners := c.startLending(ctx)
	defer awaitPartners()
	defer cancel()
	ended, running := make(chan end), 0
	begin := func(k *cluster) {
		running++
		m, watch := member{cluster: k, agent: k.agent}, k.watch
		ctx, interrupt := context.WithCancel(ctx)
		k.interrupt = interrupt
		c.reviewPartners() // their shares are of this agent's part
		go func() {
			defer interrupt()
			ended <- end{k, c.runHome(ctx, m, watch)}
		}()
	}
	c.at.Lock()
	begin(c.all[0])
	c.at.Unlock()
	for {
		var waiting <-chan struct{} // set while the client has no cluster or serves partners, and closed when it must stop waiting for one
		pause := tryAgain / 10
		if ctx.Err() == nil {
			c.at.Lock()
			for _, k := range slices.Clone(c.all) {
				if c.due(k, time.Now()) {
					if err := c.open(k); err != nil {
						c.fail(k, err)
					} else {
						begin(k)
					}
				}
			}
			lends := c.lends()
			if lends && c.rules.Finishing {
				pause = time.Second
			}
			if c.rules.Finishing && !lends && !slices.ContainsFunc(c.all, func(k *cluster) bool { return k.runs() && c.rules.Has(k.id) }) {
				cancel() // what is left to give back waits for the next start
			}
			if c.rules.LeftAll() || lends {
				waiting = ctx.Done()
			}
			c.at.Unlock()
		}
		if running == 0 && waiting == nil {
			return c.failed()
		}
		select {
		case e := <-ended:
			running--
			c.at.Lock()
			e.of.owed = e.of.part.Owed()
			e.of.park()
			e.of.over = e.err == nil
			e.of.copied = errors.Is(e.err, client.ErrCopied) && !e.of.anew
			if e.err != nil && !e.of.copied {
				c.fail(e.of, e.err)
			}
			c.forget(e.of)
			c.at.Unlock()
		case <-waiting:
		case <-c.changed:
		case <-time.After(pause):
		}
	}
}

// due reports whether a cluster's agent must be started. The caller holds at, here and below.
func (c *Client) due(k *cluster, now time.Time) bool {
	switch {
	case k.runs() || now.Before(k.again):
		return false
	case c.rules.Has(k.id):
		return !k.over || !c.rules.Finishing
	}
	return !k.over && !k.id.IsZero() // it was left, and may have something to give back
}

func (c *Client) fail(k *cluster, err error) {
	k.wrong, k.again = err, time.Now().Add(tryAgain)
	if len(c.all)+len(c.lending.all) > 1 {
		c.Config.Logger.Warn("computing for a cluster stopped with an error; will retry later", "cluster", c.address(k), "error", err)
	}
}

// forget removes a cluster that was left and has everything back. Its keys stay in its folder.
func (c *Client) forget(k *cluster) {
	if k.over && !k.id.IsZero() && !c.rules.Has(k.id) {
		c.all = slices.DeleteFunc(c.all, func(o *cluster) bool { return o == k })
		if err := k.agent.Close(); err != nil {
			c.Config.Logger.Warn("cannot close a cluster's directory after leaving it", "error", err)
		}
	}
}

func (c *Client) failed() error {
	c.at.Lock()
	defer c.at.Unlock()
	if len(c.all) == 1 {
		return c.all[0].wrong
	}
	var errs []error
	for _, k := range c.all {
		if k.wrong != nil {
			errs = append(errs, fmt.Errorf("%s: %w", c.address(k), k.wrong))
		}
	}
	return errors.Join(errs...)
}

func (c *Client) address(k *cluster) string {
	if k.name != "" {
		return k.name
	}
	urls := slices.Clone(c.Config.URLs)
	if k.agent != nil {
		urls = append(urls, client.URLs(k.agent.Status().Members)...)
	}
	if len(urls) == 0 {
		return control.First
	}
	return plan.AddressOf(urls[0])
}

// apply puts valid rules into effect, and returns their revision for each agent.
func (c *Client) apply(r plan.Rules) (revisions map[*client.Agent]uint64, err error) {
	c.at.Lock()
	defer c.at.Unlock()
	c.rules = r
	c.join()
	revisions = c.reviewPartners()
	for _, k := range c.all {
		k.again = time.Time{} // the owner may have mended what was wrong
		if !k.runs() {
			continue
		}
		revision, e := k.agent.SetRules(r.Of(k.id))
		revisions[k.agent], err = revision, errors.Join(err, e)
		k.part.Weigh(r.WeightOf(k.id))
	}
	c.nudge()
	return revisions, err
}

// nudge makes Run look at the rules again.
func (c *Client) nudge() { signal(c.changed) }

func (c *Client) Current() plan.Rules {
	c.at.Lock()
	defer c.at.Unlock()
	return c.rules
}

type member struct {
	*cluster
	name    string
	agent   *client.Agent
	runs    bool
	wrong   error
	address string
}

func (c *Client) members() (all []member) {
	c.at.Lock()
	defer c.at.Unlock()
	for _, k := range c.all {
		if c.rules.Has(k.id) && (k.agent != nil || k.wrong != nil) {
			all = append(all, member{k, k.name, k.agent, k.runs(), k.wrong, c.address(k)})
		}
	}
	return all
}

// askAll calls ask for all members at once, and returns their answers in order. One without an agent has the zero answer.
func askAll[T any](members []member, ask func(m member) T) []T {
	answers := make([]T, len(members))
	var all sync.WaitGroup
	for i, m := range members {
		if m.agent != nil {
			all.Go(func() { answers[i] = ask(m) })
		}
	}
	all.Wait()
	return answers
}

func inParallel(members []member, do func(m member)) {
	askAll(members, func(m member) any {
		do(m)
		return nil
	})
}

func (c *Client) Sleep(ctx context.Context) {
	inParallel(c.everyone(), func(m member) {
		if m.runs {
			m.agent.Sleep(ctx)
		}
	})
}

func (c *Client) Wake() { inParallel(c.everyone(), func(m member) { m.agent.Wake() }) }

// Interruptible reports whether no task loses more than so much work if the client ends now.
func (c *Client) Interruptible(most time.Duration) bool {
	return !slices.ContainsFunc(c.members(), func(m member) bool { return m.agent != nil && !m.agent.Interruptible(most) })
}

// Barred reports whether only urgent transfers may use the network now.
func (c *Client) Barred() bool {
	return slices.ContainsFunc(c.members(), func(m member) bool { return m.agent != nil && m.agent.Status().Barred })
}
