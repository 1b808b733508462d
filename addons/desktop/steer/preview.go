package steer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/directory"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// ErrFirstUnknown keeps a client from joining its first cluster a second time.
var ErrFirstUnknown = errors.New("the client has not reached its first cluster yet, so it cannot tell whether this is a different cluster. Try again later")

// Preview describes a cluster to an owner who is deciding whether to compute for it.
type Preview struct {
	URL      string
	ID       task.ClusterID
	Profile  protocol.Profile  // unverified
	Projects []control.Project // named without their cluster
	Joined   string            // the cluster's name, if the client already computes for it

	Entry directory.Entry // that led to the cluster

	foundIn   remote.Network
	qualifier string // of a joined cluster's projects, for control.Full
}

// Preview describes the cluster at the first of the entry's addresses that answers. It sends no keys and changes nothing.
func (c *Client) Preview(ctx context.Context, e directory.Entry) (*Preview, error) {
	return c.preview(ctx, e, false)
}

func (c *Client) preview(ctx context.Context, e directory.Entry, plainHTTP bool) (*Preview, error) {
	r, err := e.Connect(ctx, c.network(plainHTTP))
	if err != nil {
		return nil, err
	}
	defer r.Close()
	ctx, cancel := context.WithTimeoutCause(ctx, directory.Patience, fmt.Errorf("%s did not answer in time", r.URL))
	defer cancel()
	p := &Preview{URL: r.URL, ID: r.View.Cluster, Entry: e, foundIn: r.Network()}
	read, allowed := r.GetSmallJSON, func(string) bool { return false }
	for _, m := range c.members() {
		if m.agent == nil {
			continue
		}
		c.at.Lock()
		known := cmp.Or(m.id, m.agent.Status().Cluster, c.Config.Cluster)
		c.at.Unlock()
		if known.IsZero() {
			return nil, ErrFirstUnknown
		}
		if known == p.ID {
			// Any server can claim this ID, so the descriptions must come from the cluster that gets the consent.
			rules := c.Current().Of(m.id)
			p.Joined, p.qualifier, read, allowed = m.address, m.name, m.agent.Read, rules.Allows
		}
	}
	if p.Joined == "" {
		if err := c.checkAddress(p); err != nil {
			return nil, err
		}
	}
	p.Projects, err = ReadProjects(ctx, read, nil)
	if err != nil {
		return nil, fmt.Errorf("cannot list the cluster's projects: %w", err)
	}
	var profile protocol.Profile
	_ = read(ctx, protocol.PathProfile, &profile) // it is optional
	p.Profile = profile.Sanitized()
	for i, v := range p.Projects {
		p.Projects[i].Allowed = allowed(v.Name)
	}
	slices.SortFunc(p.Projects, func(a, b control.Project) int { return strings.Compare(a.Name, b.Name) })
	return p, nil
}

// Has reports whether the cluster has a project.
func (p *Preview) Has(project string) bool {
	return slices.ContainsFunc(p.Projects, func(v control.Project) bool { return v.Name == project })
}

// Accept returns the change that allows some of the cluster's projects, and joins the cluster if necessary. The change
// never allows native programs, and never takes a permission away.
func (p *Preview) Accept(projects []string) (change control.Change, err error) {
	if len(projects) == 0 && !slices.ContainsFunc(p.Projects, func(v control.Project) bool { return v.Allowed }) {
		return change, errors.New("choose at least one project")
	}
	for _, name := range projects {
		if name != control.All && !p.Has(name) {
			return control.Change{}, fmt.Errorf("the cluster has no project %.40q; choose from the list", name)
		}
		change.Allow = append(change.Allow, control.Full(name, p.qualifier))
	}
	if p.Joined == "" {
		change = control.Change{Join: &control.Join{URL: p.URL, ID: p.ID, Weight: 1, Allow: projects}}
	}
	return change, nil
}
