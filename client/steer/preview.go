package steer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/client/control"
	"github.com/sheafgrid/sheaf/internal/quantity"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

const previewTimeout = 8 * time.Second // for each address

// Preview describes a cluster to an owner who is deciding whether to compute for it.
type Preview struct {
	URL      string
	ID       task.ClusterID
	Profile  protocol.Profile  // unverified
	Projects []control.Project // named without their cluster
	Joined   string            // the cluster's name, if the client already computes for it

	qualifier string // of a joined cluster's projects, for control.Full
}

// Preview describes the cluster at the first of the addresses that answers. It sends no keys and changes nothing.
func (c *Client) Preview(ctx context.Context, addresses []string) (*Preview, error) {
	var failure error
	for _, address := range addresses {
		p, err := c.preview(ctx, address)
		switch {
		case err == nil:
			return p, nil
		case errors.Is(err, protocol.ErrUntrusted):
			return nil, fmt.Errorf("%s has a certificate that this machine does not trust, so Sheaf needs its fingerprint. Use the link on the cluster's /give page, or paste the full address from there, including the part after the # sign", address)
		case failure == nil:
			failure = err
		}
	}
	return nil, failure
}

func (c *Client) preview(ctx context.Context, address string) (*Preview, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, previewTimeout, fmt.Errorf("%s did not answer in time", address))
	defer cancel()
	r, err := remote.Open(remote.Config{
		URLs: []string{address}, PlainHTTP: c.Config.PlainHTTP, LoopbackOnly: c.Config.LoopbackOnly,
		Transport: c.Config.Transport, Random: remote.NewRandom(), Logger: c.Config.Logger,
	})
	if err != nil {
		return nil, err
	}
	defer r.Close()
	view, err := r.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	p := &Preview{URL: address, ID: view.Cluster}
	read, allowed := r.GetSmallJSON, func(string) bool { return false }
	for _, m := range c.members() {
		if m.agent == nil {
			continue
		}
		c.at.Lock()
		known := cmp.Or(m.id, m.agent.Status().Cluster, c.Config.Cluster)
		c.at.Unlock()
		if known.IsZero() {
			return nil, errors.New("the client has not reached its first cluster yet, so it cannot tell whether this is a different cluster. Try again later")
		}
		if known == p.ID {
			// Any server can claim this ID, so the descriptions must come from the cluster that gets the consent.
			rules := c.Current().Of(m.id)
			p.Joined, p.qualifier, read, allowed = m.address, m.name, m.agent.Read, rules.Allows
		}
	}
	if p.Joined == "" {
		if err := c.checkRejoin(p.ID, address); err != nil {
			return nil, err
		}
	}
	var listed []protocol.ProjectView
	if err := read(ctx, protocol.PathProjects, &listed); err != nil {
		return nil, fmt.Errorf("cannot list the cluster's projects: %w", err)
	}
	var profile protocol.Profile
	_ = read(ctx, protocol.PathProfile, &profile) // older clusters have none
	p.Profile = profile.Sanitized()
	for _, v := range listed {
		if task.CheckHandle(v.Name) != nil || v.Name == control.All {
			continue
		}
		p.Projects = append(p.Projects, control.Project{
			Name: v.Name, About: quantity.Clip(quantity.Printable(v.Description), maxAbout), Known: true, ProjectProfile: v.Profile.Sanitized(),
			Allowed: allowed(v.Name), Credit: v.Credit, Request: (*Probes)(nil).request(&v),
		})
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
