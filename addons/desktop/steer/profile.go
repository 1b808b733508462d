package steer

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/protocol"
)

// Appear sets the owner's public name and team on every cluster. An empty name removes the owner from the lists.
func (c *Client) Appear(ctx context.Context, name, team string) error {
	var mu sync.Mutex
	var saved []string
	var failures []error
	several := len(c.members()) > 1
	c.each(func(m member) {
		err := m.appear(ctx, listing{name, team})
		mu.Lock()
		defer mu.Unlock()
		switch {
		case err == nil:
			saved = append(saved, Unpinned(m.address))
		case several:
			failures = append(failures, fmt.Errorf("not saved at %s: %w", Unpinned(m.address), err))
		default:
			failures = append(failures, err)
		}
	})
	switch {
	case len(saved)+len(failures) == 0:
		return errors.New("the client has no cluster yet; join one first")
	case len(saved) > 0 && len(failures) > 0:
		return fmt.Errorf("saved at %s, but %w", strings.Join(saved, ", "), errors.Join(failures...))
	}
	return errors.Join(failures...)
}

type listing struct{ name, team string }

func listingOf(t *protocol.Totals) listing {
	switch {
	case t == nil:
		return listing{}
	case t.Team == nil:
		return listing{name: t.Name}
	}
	return listing{t.Name, t.Team.Name}
}

// appear changes the listing, then waits briefly for the agent's status to show the cluster's spelling of it.
func (m member) appear(ctx context.Context, want listing) error {
	before := listingOf(m.agent.Status().Totals)
	if err := m.agent.Appear(ctx, want.name, want.team); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, askFor)
	defer cancel()
	for want != before && listingOf(m.agent.Status().Totals) == before {
		if !pace.Sleep(ctx, 20*time.Millisecond) {
			break
		}
	}
	return nil
}

// Picture downloads a project's picture from its cluster, unless the owner's limits forbid using the network.
func (c *Client) Picture(ctx context.Context, project string) (data []byte, contentType string, err error) {
	ctx, cancel := context.WithTimeout(ctx, askFor)
	defer cancel()
	name, _, _ := strings.Cut(project, "@")
	for _, m := range c.everyone() {
		if m.runs && m.has(project) && !m.agent.Status().Barred {
			return m.agent.Picture(ctx, name)
		}
	}
	return nil, "", errors.New("the project's cluster cannot be contacted now")
}

// Logo is like Picture, for the logo of the cluster at an address.
func (c *Client) Logo(ctx context.Context, cluster string) (data []byte, contentType string, err error) {
	ctx, cancel := context.WithTimeout(ctx, askFor)
	defer cancel()
	for _, m := range c.members() {
		if m.runs && m.address == cluster && !m.agent.Status().Barred {
			return m.agent.Logo(ctx)
		}
	}
	return nil, "", errors.New("the cluster cannot be contacted now")
}

// reconcile combines the totals of the agent's last exchange with the host's public figures. Either may be the newer,
// and a result that became final in between must count exactly once.
func reconcile(totals *protocol.Totals, public *protocol.HostView) protocol.Tally {
	t := protocol.Tally{Valid: public.Valid, Credit: public.Credit}
	switch {
	case totals == nil:
		return t
	case totals.Host.Valid > public.Valid:
		return totals.Host
	}
	old := totals.Host
	t.PendingResults = old.PendingResults - min(old.PendingResults, t.Valid-old.Valid)
	if t.PendingResults > 0 {
		t.PendingCredit = max(0, old.PendingCredit-max(0, t.Credit-old.Credit))
	}
	return t
}
