package steer

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/partners"
	"github.com/sheafgrid/sheaf/addons/desktop/sharing"
	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/task"
)

// lending is the client's state concerning partners. Client.at guards it, except for workers.
type lending struct {
	homes      partners.Homes
	agreements []partners.Agreement // derived from homes and the rules
	all        []*partner           // those with a data directory
	begin      func(*partner)       // starts a partner's goroutine; nil outside Run
	counts     client.Counts        // of agents that have been closed
	deliverBy  time.Time            // see deliverWithin
	workers    sync.WaitGroup
}

// partner is a cluster to which this machine is or was lent. Client.at guards its fields.
type partner struct {
	cluster // its id is the agreement's LocalID

	terms    partners.Agreement // the latest under which it was wanted
	listed   bool               // by some home
	wanted   bool
	keyWrong bool
	done     bool     // it is not wanted, and has everything back
	kept     int      // tasks that its last agent left for the next
	projects []string // that it has; fetched only if the owner denies some
	changed  chan struct{}
}

// maxDirectories bounds the data directories of present and former partners, however often the lists change.
const maxDirectories = 3 * partners.MaxServed

// startLending serves partners until ctx is done. The returned function waits for their agents to close.
func (c *Client) startLending(ctx context.Context) (wait func()) {
	c.at.Lock()
	defer c.at.Unlock()
	l := &c.lending
	if c.Config.Referee != "" {
		return l.workers.Wait
	}
	l.begin = func(p *partner) { l.workers.Go(func() { c.attend(ctx, p) }) }
	stored, orphans := partners.Stored(c.Config.Dir)
	for _, a := range stored {
		c.addPartner(a)
	}
	c.reviewPartners()
	for _, dir := range orphans {
		if !slices.ContainsFunc(l.all, func(p *partner) bool { return p.terms.Dir(c.Config.Dir) == dir }) {
			_ = fsutil.RemoveAll(dir) // tried again at the next start
		}
	}
	return func() {
		c.at.Lock()
		l.begin = nil
		c.at.Unlock()
		l.workers.Wait()
	}
}

// idOf returns the real ID of a cluster that the owner joined. The caller holds at, here and in the next five functions.
func (c *Client) idOf(k *cluster) task.ClusterID {
	if !k.id.IsZero() || k.agent == nil {
		return k.id
	}
	return cmp.Or(k.agent.Status().Cluster, c.Config.Cluster)
}

func (c *Client) addPartner(a partners.Agreement) {
	p := &partner{cluster: cluster{id: a.LocalID(), name: a.Address(), lent: true}, terms: a, changed: make(chan struct{}, 1)}
	c.lending.all = append(c.lending.all, p)
	c.lending.begin(p)
}

// reviewPartners brings the partners in line with the lists and the rules. It returns each agent's new revision.
func (c *Client) reviewPartners() map[*client.Agent]uint64 {
	l := &c.lending
	for _, k := range c.all {
		if k.id.IsZero() {
			l.homes.First = cmp.Or(c.idOf(k), l.homes.First)
		} else if !slices.Contains(l.homes.Others, k.id) {
			l.homes.Others = append(l.homes.Others, k.id)
		}
	}
	l.agreements = l.homes.Agreements(&c.rules)
	for _, a := range l.agreements {
		known := slices.ContainsFunc(l.all, func(p *partner) bool { return p.terms.Cluster.Key == a.Cluster.Key })
		if !known && a.Wanted() && l.begin != nil && len(l.all) < maxDirectories {
			c.addPartner(a)
		}
	}
	for _, p := range l.all {
		i := slices.IndexFunc(l.agreements, func(a partners.Agreement) bool { return a.Cluster.Key == p.terms.Cluster.Key })
		p.listed = i >= 0
		p.wanted = p.listed && l.agreements[i].Wanted() && !c.rules.Finishing
		if p.wanted {
			verified := p.terms.Verified
			p.terms, p.done = l.agreements[i], false
			p.terms.Verified, p.name = verified, p.terms.Address()
		}
		signal(p.changed)
	}
	revisions := map[*client.Agent]uint64{}
	for _, p := range l.all {
		if p.agent != nil {
			revisions[p.agent] = c.instruct(p)
		}
	}
	return revisions
}

// instruct gives a partner's agent its rules and its shares. Ending partners keep their shares, so that their running
// tasks can finish.
func (c *Client) instruct(p *partner) (revision uint64) {
	revision, err := p.agent.SetRules(c.partnerRules(p))
	if err != nil {
		c.Config.Logger.Warn("cannot apply the rules to a partner; please report this bug", "partner", p.name, "error", err)
	}
	if !p.runs() {
		return revision
	}
	shares := map[*sharing.Part]int{}
	for _, k := range c.all {
		id := cmp.Or(k.id, c.lending.homes.First)
		if i := slices.IndexFunc(p.terms.Lenders, func(l control.Lender) bool { return l.ID == id }); i >= 0 && k.runs() {
			shares[k.part] = p.terms.Lenders[i].Share
		}
	}
	p.part.Borrow(shares)
	return revision
}

func (c *Client) partnerRules(p *partner) plan.Rules {
	active := 0
	for _, other := range c.lending.all {
		if !other.done {
			active++
		}
	}
	r := c.rules.OfPartner(c.lending.homes.Projects(&c.rules, &p.terms, p.projects), active)
	r.Finishing = !p.wanted || p.keyWrong
	return r
}

// deliverWithin is how long a finishing client waits for partners to accept its last results. What they have not accepted
// by then is kept for the next start.
const deliverWithin = 20 * time.Second

// lends reports whether the client must keep running for its partners' sake.
func (c *Client) lends() bool {
	l := &c.lending
	started := func(t client.TaskStatus) bool { return t.Stage == plan.StageRunning || t.Stage == plan.StageHeld }
	computes := func(p *partner) bool { return p.runs() && slices.ContainsFunc(p.agent.Status().Tasks, started) }
	if !c.rules.Finishing || slices.ContainsFunc(l.all, computes) {
		l.deliverBy = time.Time{}
	} else if l.deliverBy.IsZero() {
		l.deliverBy = time.Now().Add(deliverWithin)
	} else if time.Now().After(l.deliverBy) {
		return false
	}
	return slices.ContainsFunc(l.all, func(p *partner) bool { return p.runs() || p.wanted && p.wrong == nil })
}

// borrowers returns the partners whose agents are running.
func (c *Client) borrowers() (all []member) {
	c.at.Lock()
	defer c.at.Unlock()
	for _, p := range c.lending.all {
		if p.runs() {
			all = append(all, member{cluster: &p.cluster, name: p.name, agent: p.agent, runs: true, address: p.name})
		}
	}
	return all
}

// everyone returns the owner's clusters, followed by the partners whose agents are running.
func (c *Client) everyone() []member { return append(c.members(), c.borrowers()...) }

// rules returns the part of the owner's rules that applies to the cluster.
func (m member) rules(all plan.Rules) plan.Rules {
	if m.lent {
		return m.agent.Rules()
	}
	return all.Of(m.id)
}

// partnerViews describes the listed partners, and former ones that still have tasks here.
func (c *Client) partnerViews(had map[task.ClusterID]time.Duration) (views []control.Partner, tasks []control.Task) {
	c.at.Lock()
	defer c.at.Unlock()
	all := slices.Clone(c.lending.agreements)
	for _, p := range c.lending.all {
		if !p.listed && p.runs() {
			all = append(all, p.terms)
			all[len(all)-1].Text = "The agreement has ended."
		}
	}
	for _, a := range all {
		v, id := a.View(&c.rules), a.LocalID()
		v.Seconds = had[id].Seconds()
		if i := slices.IndexFunc(c.lending.all, func(p *partner) bool { return p.id == id }); i >= 0 {
			tasks = append(tasks, c.lending.all[i].describe(&v)...)
		}
		v.Text = quantity.Clip(quantity.Printable(v.Text), control.MaxText) // it may quote the partner
		views = append(views, v)
	}
	return views, tasks
}

// describe adds what the partner's agent is doing to v, and returns its tasks.
func (p *partner) describe(v *control.Partner) (tasks []control.Task) {
	if p.wanted && p.wrong != nil {
		v.Text = "Not served: " + strings.TrimSuffix(p.wrong.Error(), ".") + "."
		if !unreachable(p.wrong) {
			v.State = control.PartnerRefused
		}
	}
	if !p.runs() {
		return nil
	}
	s := p.agent.Status()
	v.Title = cmp.Or(v.Title, s.Profile.Name)
	v.Site, v.Totals, v.Offline = pageOf(s.Members, "/"), s.Totals, s.Failure != nil
	v.Unapproved = p.wanted && !s.Rules.AllowAll && (s.Reason.Code == plan.CodeNoProject || s.PassedBy == task.ReasonNotAllowed)
	tasks, v.Runs = tasksOf(&s, p.name)
	switch {
	case !p.wanted && p.listed && v.State == control.PartnerChecking: // the whole client is finishing
		v.State, v.Text = control.PartnerEnding, s.Reason.Text
	case !p.wanted:
		v.State, v.Text = control.PartnerEnding, v.Text+" The remaining tasks are being finished or returned."
	case p.keyWrong:
	case s.Reason.Code == plan.CodeNoProject:
		v.State, v.Text = control.PartnerServing, fmt.Sprintf("None of its projects are allowed yet. To allow one: sheaf client allow PROJECT@%s", p.name)
	default:
		v.State, v.Text = control.PartnerServing, cmp.Or(s.Reason.Text, "Starting.")
	}
	return tasks
}

// addPartners adds the partners and their tasks to a status. Partners affect its headline only while they compute, so
// that nothing they say can pass for a message from the owner's own cluster.
func (c *Client) addPartners(out *control.Status, had map[task.ClusterID]time.Duration) {
	views, tasks := c.partnerViews(had)
	out.Partners, out.Tasks = views, append(out.Tasks, tasks...)
	all := slices.Clone(out.Clusters)
	for i := range all {
		all[i].Name = control.Unpinned(all[i].Name)
	}
	for _, p := range views {
		if p.Runs > 0 {
			all = append(all, control.Cluster{Name: p.Label(), Runs: p.Runs, Code: plan.CodeComputing})
		}
	}
	out.Code, out.Text = together(all)
	if out.Code == plan.CodeNoWork && anyCrowded(tasks) {
		out.Code, out.Text = plan.CodeCrowded, crowdedText
	}
	c.at.Lock()
	defer c.at.Unlock()
	addCounts(out, c.lending.counts)
	for _, p := range c.lending.all {
		if p.agent != nil {
			addCounts(out, p.agent.Status().Counts)
		}
	}
}

// signal puts a token into a channel, unless one is there already.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
