package steer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Projects returns the projects of all clusters, allowed or not. It fails only if no cluster answers.
func (c *Client) Projects(ctx context.Context) ([]control.Project, error) {
	type answer struct {
		projects []control.Project
		err      error
	}
	rules := c.Current()
	members := slices.DeleteFunc(c.everyone(), func(m member) bool {
		return m.agent == nil || m.lent && (m.agent.Rules().Finishing || m.agent.Status().Failure != nil)
	})
	answers := askAll(members, func(m member) answer {
		probes := c.Probes
		if m.lent {
			probes = nil // a partner cannot run native programs
		}
		projects, err := m.projects(ctx, m.rules(rules), probes)
		return answer{projects, err}
	})
	out := []control.Project{}
	var err error
	for i, a := range answers {
		out = append(out, a.projects...)
		if i == 0 || a.err == nil {
			err = a.err
		}
	}
	return out, err
}

// projects returns the cluster's projects, followed by those that only the rules name.
func (m member) projects(ctx context.Context, r plan.Rules, probes *Probes) (out []control.Project, err error) {
	ctx, cancel := context.WithTimeout(ctx, askFor)
	defer cancel()
	m.asks.Lock()
	defer m.asks.Unlock()
	if time.Since(m.last.listed) >= listEvery {
		projects, err := ReadProjects(ctx, m.agent.Read, probes)
		if err == nil {
			m.last.projects = projects
		}
		m.last.unlisted = trouble(err)
		m.last.listed = time.Now()
	}
	about := ""
	if m.last.unlisted != "" {
		err = errors.New(m.last.unlisted)
		about = "Cannot check right now whether the cluster has this project: " + m.last.unlisted + "."
	}
	out = slices.Clone(m.last.projects)
	for _, name := range slices.Concat(r.Allow, r.Native) {
		if !slices.ContainsFunc(out, func(p control.Project) bool { return p.Name == name }) {
			out = append(out, control.Project{Name: name, About: about})
		}
	}
	members := m.agent.Status().Members
	for i := range out {
		p := &out[i]
		p.Allowed = r.Allows(p.Name)
		p.Native = r.AllowsNative(p.Name)
		p.Weight = r.Weights[p.Name]
		p.Part = r.Part(p.Name)
		p.Partner = m.lent
		if m.lent {
			p.Request = nil
		}
		if p.Known {
			p.Page = pageOf(members, "/projects/"+p.Name)
		}
		p.Name = control.Full(p.Name, m.name)
	}
	return out, err
}

// listed returns the projects of each cluster of which every one is allowed and one is to be denied.
func (c *Client) listed(ctx context.Context, deny []string) (map[task.ClusterID][]string, error) {
	rules, each := c.Current(), map[task.ClusterID][]string{}
	for _, said := range deny {
		project, of, _ := strings.Cut(control.Qualify(&rules, said), "@")
		for _, m := range c.members() {
			r := rules.Of(m.id)
			if m.name != of || project == control.All || !r.AllowAll || m.agent == nil || each[m.id] != nil {
				continue
			}
			ctx, cancel := context.WithTimeout(ctx, askFor)
			projects, err := ReadProjects(ctx, m.agent.Read, nil) // a cached list could lack a new project
			cancel()
			if err != nil {
				return nil, fmt.Errorf("all projects are allowed, and the cluster's project list is unavailable: %s. To deny all of them: sheaf client deny %s", trouble(err), control.Full(control.All, of))
			}
			each[m.id] = []string{}
			for _, p := range projects {
				each[m.id] = append(each[m.id], p.Name)
			}
			for _, name := range r.Native { // it must stay allowed even if the cluster does not list it
				if !slices.Contains(each[m.id], name) {
					each[m.id] = append(each[m.id], name)
				}
			}
		}
	}
	return each, nil
}

// ReadProjects reads a cluster's projects, without those whose names are invalid. The probes may be nil.
func ReadProjects(ctx context.Context, read func(ctx context.Context, path string, into any) error, probes *Probes) ([]control.Project, error) {
	var views []protocol.ProjectView
	err := read(ctx, protocol.PathProjects, &views)
	if err != nil {
		return nil, err
	}
	projects := []control.Project{}
	for _, v := range views {
		if task.CheckHandle(v.Name) == nil && v.Name != control.All {
			projects = append(projects, control.Project{
				Name: v.Name, About: quantity.Clip(quantity.Printable(v.Description), control.MaxText), Class: v.Class.String(), Known: true,
				Credit: v.Credit, Owner: v.Owner, ProjectProfile: v.Profile.Sanitized(), Request: probes.request(&v),
			})
		}
	}
	return projects, nil
}
