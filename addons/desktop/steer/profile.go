package steer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Appear sets the owner's public name and team on every cluster. An empty name removes the owner from the lists.
func (c *Client) Appear(ctx context.Context, name, team string) error {
	var saved []string
	var failures []error
	members := slices.DeleteFunc(c.members(), func(m member) bool { return m.agent == nil })
	for i, err := range askAll(members, func(m member) error { return m.appear(ctx, control.Listing{Name: name, Team: team}) }) {
		address := control.Unpinned(members[i].address)
		if err == nil {
			saved = append(saved, address)
		} else if len(members) > 1 {
			err = fmt.Errorf("not saved at %s: %w", address, err)
		}
		failures = append(failures, err)
	}
	switch {
	case len(members) == 0:
		return errors.New("the client has no cluster yet; join one first")
	case len(saved) > 0 && len(saved) < len(members):
		return fmt.Errorf("saved at %s, but %w", strings.Join(saved, ", "), errors.Join(failures...))
	}
	return errors.Join(failures...)
}

// appear changes the listing, then waits briefly for the agent's status to show the cluster's spelling of it.
func (m member) appear(ctx context.Context, want control.Listing) error {
	before := control.ListingOf(m.agent.Status().Totals)
	if err := m.agent.Appear(ctx, want.Name, want.Team); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, askFor)
	defer cancel()
	for want != before && control.ListingOf(m.agent.Status().Totals) == before {
		if !pace.Sleep(ctx, 20*time.Millisecond) {
			break
		}
	}
	return nil
}

// Picture downloads a project's picture from its cluster, unless the owner's limits forbid using the network.
func (c *Client) Picture(ctx context.Context, project string) (data []byte, contentType string, err error) {
	name, _, _ := strings.Cut(project, "@")
	if err := task.CheckHandle(name); err != nil {
		return nil, "", err
	}
	return c.picture(ctx, protocol.PicturePath(name), func(m member) bool { return m.has(project) })
}

// Logo is like Picture, for the logo of the cluster at an address.
func (c *Client) Logo(ctx context.Context, cluster string) (data []byte, contentType string, err error) {
	return c.picture(ctx, protocol.PathLogo, func(m member) bool { return !m.lent && m.address == cluster })
}

func (c *Client) picture(ctx context.Context, path string, serves func(member) bool) (data []byte, contentType string, err error) {
	ctx, cancel := context.WithTimeout(ctx, askFor)
	defer cancel()
	for _, m := range c.everyone() {
		if m.runs && serves(m) && !m.agent.Status().Barred {
			return m.agent.Picture(ctx, path)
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
