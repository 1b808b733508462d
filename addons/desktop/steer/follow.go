package steer

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/directory"
	"github.com/sheafgrid/sheaf/addons/desktop/partners"
	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/internal/integrity/publiclog"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// closer is a cluster of the owner's that has named a successor.
type closer struct {
	member
	list   *partners.List
	notice *control.Closing // nil if it has not
}

func (c *Client) closerOf(m member) closer {
	if m.agent == nil || c.Config.Referee != "" { // a referee belongs to a project, which does not move with the notice
		return closer{}
	}
	list := c.ListOf(m.agent.Status().Cluster)
	return closer{m, list, c.memberships.of(m.id).Closing(list, m.agent.Addresses()[0])}
}

// key returns the name by which a control.Change refers to the cluster.
func (m member) key() string {
	if m.id.IsZero() {
		return control.First
	}
	return m.name
}

// Follow describes, accepts or declines a closing notice. It is the only place that contacts a successor (V2).
func (c *Client) Follow(ctx context.Context, q control.Follow) (*control.Succession, error) {
	c.choosing.Lock()
	defer c.choosing.Unlock()
	inParallel(c.members(), func(m member) { // a notice may have been withdrawn since the last exchange
		ctx, cancel := context.WithTimeout(ctx, askFor)
		defer cancel()
		_ = c.readList(ctx, m.agent, 0) // if the cluster is gone, its stored list counts
	})
	var err error
	if q.Notice != nil {
		q.Cluster, err = c.importNotice(q.Notice)
		if err != nil {
			return nil, err
		}
	}
	old, err := c.findCloser(q.Cluster)
	if err != nil {
		return nil, err
	}
	s := &control.Succession{Closing: *old.notice, From: old.list.Cluster.ID, Partners: c.Current().Partners.On}
	to := old.list.Closing.Successor
	successor := directory.Entry{URLs: to.URLs, Key: to.Key, Referrer: old.list.Network}
	switch {
	case q.Decline:
		s.Declined = true
		return s, c.memberships.edit(old.id, func(m *Membership) { m.Declined = s.Token })
	case q.Accept != "" && q.Accept != s.Token:
		return nil, errors.New("the cluster has named a different successor in the meantime; review the new notice")
	case s.Move:
		err = c.move(ctx, q, old, successor, s)
	default:
		err = c.succeed(ctx, q, old, successor, s)
	}
	if err != nil {
		return nil, err
	}
	if q.Accept != "" {
		s.Followed, s.Declined = true, false
		c.tellClosing(fmt.Sprintf("You followed %s to %s.", s.Cluster, s.Successor))
	}
	return s, nil
}

// importNotice verifies a notice against the key that its cluster showed earlier, stores it, and returns the cluster.
func (c *Client) importNotice(file []byte) (id task.ClusterID, err error) {
	signed, err := directory.Text(file)
	if err != nil {
		return id, err
	}
	signed = bytes.TrimLeft(signed, "\n")
	list, err := publiclog.OpenPartners(signed)
	var wrong *publiclog.Wrong
	if errors.As(err, &wrong) {
		err = wrong.Cause()
	}
	if err != nil {
		return id, fmt.Errorf("this is not a valid notice: %w. Ask your cluster's operator for the original file", err)
	}
	id = list.Cluster.ID
	known := c.ListOf(id)
	joined := slices.ContainsFunc(c.members(), func(m member) bool { return m.agent != nil && m.agent.Status().Cluster == id })
	switch {
	case !joined:
		return id, fmt.Errorf("the notice is from cluster %s, which this machine does not compute for; to list its clusters: sheaf client clusters", id)
	case known == nil:
		return id, errors.New("this client never received its cluster's key, so it cannot verify the notice. Ask the operator for the new address, then run: sheaf client join URL")
	case list.Cluster.Key != known.Cluster.Key:
		return id, fmt.Errorf("the notice is not signed with the key that this client has for %s, so it may be forged. Check with the cluster's operator", known.Cluster.Label())
	case list.Closing == nil:
		return id, errors.New("this partner list names no successor; ask your cluster's operator for the closing notice")
	case list.Version > known.Version:
		return id, c.KeepList(&partners.List{PartnerList: *list, Signed: signed, Network: known.Network})
	case known.Closing == nil:
		return id, fmt.Errorf("%s has withdrawn this notice, so there is nothing to follow", known.Cluster.Label())
	case !reflect.DeepEqual(list.Closing.Successor, known.Closing.Successor):
		return id, errors.New("this notice has been replaced by a newer one. To see it: sheaf client follow")
	}
	return id, nil
}

// findCloser returns the closing cluster with an ID, or the only one if the ID is zero.
func (c *Client) findCloser(id task.ClusterID) (closer, error) {
	var found closer
	var names []string
	for _, m := range c.members() {
		k := c.closerOf(m)
		if k.notice != nil && (id.IsZero() || id == k.list.Cluster.ID) {
			found, names = k, append(names, control.Unpinned(m.address))
		}
	}
	switch {
	case len(names) > 1:
		return found, fmt.Errorf("several clusters have named a successor (%s); choose one with --cluster", strings.Join(names, ", "))
	case len(names) == 1:
		return found, nil
	case id.IsZero():
		return found, errors.New("none of your clusters has named a successor. If you were sent a notice, run: sheaf client follow FILE")
	}
	return found, errors.New("there is nothing to follow: the cluster has no current notice, or you have already followed it")
}

// move follows a notice that a cluster has a new address.
func (c *Client) move(ctx context.Context, q control.Follow, old closer, to directory.Entry, s *control.Succession) error {
	if len(q.Allow) > 0 {
		return errors.New("the cluster is only moving, so your projects stay as they are; leave out --allow")
	}
	conn, err := to.Connect(ctx, c.network(q.PlainHTTP))
	if err != nil {
		return fmt.Errorf("cannot use the new address: %w", err)
	}
	conn.Close()
	s.URL, s.NewKey = conn.URL, to.Key != old.list.Cluster.Key
	if q.Accept == "" {
		return nil
	}
	return c.relocate(ctx, old.member, Membership{URL: s.URL, Referrer: to.Referrer, FoundIn: conn.Network()})
}

// relocate restarts a cluster's agent at a new address, with the same journal.
func (c *Client) relocate(ctx context.Context, old member, to Membership) (err error) {
	edit := func(m *Membership) {
		m.URL, m.Referrer, m.FoundIn, m.Moving = to.URL, to.Referrer, to.FoundIn, true
		old.noteFormer(m)
	}
	if old.id.IsZero() { // the rules have no address for the first cluster
		err = c.memberships.edit(old.id, edit)
	} else {
		err = c.changeWith(ctx, control.Change{Replace: &control.Replacement{Old: old.name, New: control.Join{URL: to.URL, ID: old.id}}}, old.id, edit)
	}
	if err != nil {
		return err
	}
	c.at.Lock()
	defer c.at.Unlock()
	if old.cluster.runs() && old.interrupt != nil {
		old.interrupt() // Run opens the next agent
		return nil
	}
	old.again = time.Time{}
	c.nudge()
	return c.openIdle(old.cluster)
}

func (k member) noteFormer(m *Membership) {
	m.Former = slices.Compact(slices.Sorted(slices.Values(slices.Concat(m.Former, k.agent.Addresses()))))
}

// succeed joins the successor and leaves the old cluster, in one change of the rules.
func (c *Client) succeed(ctx context.Context, q control.Follow, old closer, to directory.Entry, s *control.Succession) error {
	p, err := c.preview(ctx, to, q.PlainHTTP)
	if err != nil {
		return fmt.Errorf("cannot use the successor: %w", err)
	}
	s.URL, s.Projects, s.Joined = p.URL, p.Projects, p.Joined != ""
	known := c.ListOf(p.ID)
	if s.Joined && (known == nil || known.Cluster.Key != to.Key) {
		return fmt.Errorf("the successor claims to be your cluster %s, but that cluster has not shown the same key; check with its operator", control.Unpinned(p.Joined))
	}
	if !s.Joined {
		s.Suggested = c.suggest(old, p)
	}
	c.keepListing(ctx, old.member)
	was := c.memberships.of(old.id)
	s.ListedAs = was.Name
	if q.Accept == "" {
		return nil
	}
	var change control.Change
	if !s.Joined || len(q.Allow) > 0 {
		change, err = p.Accept(q.Allow)
	}
	if err == nil {
		err = c.memberships.edit(old.id, old.noteFormer)
	}
	if err != nil {
		return err
	}
	slot := c.slotOf(p.ID)
	if s.Joined {
		change.Leave = old.key()
	} else {
		rules := c.Current()
		change.Join.Weight, change.Join.First = rules.WeightOf(old.id), slot.IsZero()
		change = control.Change{Replace: &control.Replacement{Old: old.key(), New: *change.Join}}
	}
	return c.changeWith(ctx, change, slot, func(m *Membership) {
		p.noteOrigin(m)
		m.Listing, m.Carried = was.Listing, was.Name != ""
	})
}

// suggest returns the projects to propose to the owner: all if the old cluster had that permission, and otherwise those
// that the successor was allowed as a partner. A project of the same name at the old cluster counts for nothing.
func (c *Client) suggest(old closer, p *Preview) (projects []string) {
	rules := c.Current()
	choice := rules.Partners.About(control.PartnerAddress(p.URL), p.ID)
	allowed := choice.Projects(rules.Of(old.id).AllowAll, nil)
	if allowed.AllowAll && len(allowed.Except) == 0 {
		return []string{control.All}
	}
	for _, project := range p.Projects {
		if allowed.Allows(project.Name) {
			projects = append(projects, project.Name)
		}
	}
	return projects
}

// tend records what a cluster says about the owner, and logs its closing notices, until ctx is done.
func (c *Client) tend(ctx context.Context, m member) {
	told := ""
	for wait := 20 * time.Millisecond; pace.Sleep(ctx, wait); wait = min(2*wait, rereadEvery) {
		if m.agent.Rules().Left {
			continue
		}
		m.noteTotals(c.Diary)
		c.keepListing(ctx, m)
		k := c.closerOf(m)
		if k.notice == nil {
			told = ""
		} else if !k.notice.Declined && k.notice.Token != told {
			told = k.notice.Token
			c.tellClosing(k.advice(c.Config.Batch != nil))
		}
	}
}

// advice summarizes the notice, and says how to follow it. A batch client takes no commands.
func (k closer) advice(batch bool) string {
	if batch {
		return k.notice.Text() + " To follow it in future allocations, change --join to " + k.list.Closing.Successor.URLs[0]
	}
	return k.notice.Question()
}

func (c *Client) tellClosing(text string) {
	c.observer("")(client.Event{Kind: client.EventClosing, Text: text})
}

// keepListing remembers the owner's public name and team. If they were carried over from a predecessor, it sends them
// to the cluster instead, unless the owner is already listed there.
func (c *Client) keepListing(ctx context.Context, m member) {
	s, was := m.agent.Status(), c.memberships.of(m.id)
	now := control.ListingOf(s.Totals)
	if s.Totals == nil || s.Failure != nil || was.Carried && (s.Barred || !s.Enrolled) {
		return
	}
	if was.Carried && now.Name == "" {
		now = was.Listing
		err := m.appear(ctx, now)
		if errors.As(err, new(*protocol.Error)) {
			c.tellClosing(fmt.Sprintf("The successor did not accept your public name (%v). To choose one: sheaf client appear NAME", err))
		} else if err != nil {
			return
		}
	}
	_ = c.memberships.edit(m.id, func(m *Membership) { // the next call tries again
		if m.Carried == was.Carried {
			m.Listing, m.Carried = now, false
		}
	})
}
