package directory

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

const (
	atOnce        = 16           // clusters that are asked concurrently
	surveyTimeout = 4 * Patience // for the whole list
	shownProjects = 12
)

// Cluster is what a listed cluster says about itself. Its text is safe to display, but nobody has verified it.
type Cluster struct {
	Entry Entry `json:"-"`

	URL          string         `json:"url"`
	ID           task.ClusterID `json:"id,omitzero"`
	Name         string         `json:"name,omitempty"`
	Institution  string         `json:"institution,omitempty"`
	Projects     []string       `json:"projects,omitempty"`
	MoreProjects int            `json:"more_projects,omitempty"` // how many are left out
	Load         *Load          `json:"load,omitempty"`
	Closing      bool           `json:"closing,omitempty"` // it has named another cluster as its successor
	Problem      string         `json:"problem,omitempty"` // why it cannot be joined
	Local        bool           `json:"local,omitempty"`   // it was not contacted, because it is in this machine's network

	members Entry // the addresses that it announces
}

// Load says how much a cluster needs volunteers.
type Load struct {
	Jobs     int    `json:"running_jobs"`
	Waiting  uint64 `json:"waiting_tasks"`
	Machines int    `json:"active_machines"`
}

func (l *Load) String() string {
	machines := terminal.Plural(l.Machines, "active machine")
	if l.Jobs == 0 {
		return "no jobs right now, " + machines
	}
	return fmt.Sprintf("%s running, %s waiting, %s", terminal.Plural(l.Jobs, "job"), terminal.Plural(l.Waiting, "task"), machines)
}

// Address returns the cluster's address for display.
func (c Cluster) Address() string { return Short(c.URL) }

// ProjectsText lists the cluster's projects.
func (c Cluster) ProjectsText() string {
	switch {
	case len(c.Projects) == 0:
		return "none yet"
	case c.MoreProjects > 0:
		return fmt.Sprintf("%s and %d more", strings.Join(c.Projects, ", "), c.MoreProjects)
	}
	return strings.Join(c.Projects, ", ")
}

// Survey describes the clusters of a list, in the list's order.
type Survey struct {
	Clusters    []Cluster `json:"clusters"`
	Unavailable []Cluster `json:"unavailable"`       // each has a Problem
	Skipped     []string  `json:"skipped,omitempty"` // invalid entries
}

// Survey asks the listed clusters to describe themselves.
func (l *List) Survey(ctx context.Context, cfg remote.Config) *Survey {
	ctx, cancel := context.WithTimeoutCause(ctx, surveyTimeout, errors.New("time ran out, because too many of the listed clusters are not responding"))
	defer cancel()
	found := make([]Cluster, len(l.Entries))
	var asking errgroup.Group
	asking.SetLimit(atOnce)
	for i, e := range l.Entries {
		asking.Go(func() error {
			c := Cluster{Entry: e, URL: e.URLs[0]}
			err := c.ask(ctx, cfg)
			if err != nil {
				c.Problem, c.Local = problem(err), errors.Is(err, remote.ErrLocalAddress)
			}
			if c.Local {
				c.Problem = "not contacted, because this address is inside your own network"
			}
			found[i] = c
			return nil
		})
	}
	_ = asking.Wait() // each cluster has its own Problem
	s := &Survey{Clusters: []Cluster{}, Unavailable: []Cluster{}, Skipped: l.Skipped}
	for _, c := range found {
		switch {
		case c.Problem != "":
			s.Unavailable = append(s.Unavailable, c)
		case !slices.ContainsFunc(s.Clusters, c.repeats):
			s.Clusters = append(s.Clusters, c)
		}
	}
	return s
}

// repeats reports whether c is another coordinator of an earlier cluster. Only c's own answer counts, so that an
// impostor cannot push a cluster off the list by claiming its ID.
func (c *Cluster) repeats(earlier Cluster) bool {
	return c.ID == earlier.ID && (c.URL == earlier.URL || c.members.Has(earlier.URL))
}

func (c *Cluster) ask(ctx context.Context, cfg remote.Config) error {
	conn, err := c.Entry.Connect(ctx, cfg)
	if err != nil {
		return err
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, Patience)
	defer cancel()
	c.URL, c.ID, c.members.URLs = conn.URL, conn.View.Cluster, conn.Addresses()
	var projects []struct{ Name string }
	err = conn.GetSmallJSON(ctx, protocol.PathProjects, &projects)
	if err != nil {
		return fmt.Errorf("cannot list the cluster's projects: %w", err)
	}
	for _, p := range projects {
		switch {
		case task.CheckHandle(p.Name) != nil:
		case len(c.Projects) < shownProjects:
			c.Projects = append(c.Projects, p.Name)
		default:
			c.MoreProjects++
		}
	}

	// The rest is optional.
	var overview struct {
		Fleet protocol.FleetView
		Tasks protocol.TaskCounts
	}
	err = conn.GetSmallJSON(ctx, protocol.PathOverview, &overview)
	if err == nil {
		c.Load = &Load{Jobs: max(conn.View.Jobs.Running, 0), Waiting: overview.Tasks.Untouched, Machines: max(overview.Fleet.Active, 0)}
	}
	var claimed struct{ Name, Institution string }
	_ = conn.GetSmallJSON(ctx, protocol.PathProfile, &claimed)
	profile := protocol.Profile{Name: claimed.Name, Institution: claimed.Institution}.Sanitized()
	c.Name, c.Institution = profile.Name, profile.Institution
	c.Closing = conn.View.Closing != nil && conn.View.Closing.Successor.ID != c.ID
	return nil
}
