// Package control is the model of a client that its owner sees, and the way to reach it from another process.
//
// [Status], [Project] and [Credit] say what a client is doing, and their methods put that into words. The commands, the
// page, the tray and the notifications only lay those words out. A [Change] says what the owner wants instead.
//
// Both travel as JSON over a Unix socket in the data directory, which only the owner and the administrator may open. On
// Windows, a named pipe takes the socket's place.
package control

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/diary"
	"github.com/sheafgrid/sheaf/addons/desktop/settings"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/task"
)

// Why a client cannot be asked.
var (
	ErrNotRunning = errors.New("no client is running in this data directory")
	ErrSilent     = errors.New("the client is not responding")
	ErrForeign    = errors.New("the client belongs to another user") // such as a service's
)

// Change is what the owner wants to change. What is missing stays as it is.
type Change struct {
	Paused      *bool          `json:"paused,omitempty"`
	PausedUntil *time.Time     `json:"paused_until,omitempty"` // with Paused: it ends then by itself
	Finishing   *bool          `json:"finishing,omitempty"`
	Allow       []string       `json:"allow,omitempty"` // projects; all: every one
	Deny        []string       `json:"deny,omitempty"`
	Weights     map[string]int `json:"weights,omitempty"` // of projects that are allowed then; 0: none of its own
	Preset      string         `json:"preset,omitempty"`  // limits and conditions that were made ready
	Set         []Setting      `json:"set,omitempty"`     // single ones, after that
	Join        *Join          `json:"join,omitempty"`    // compute for one more cluster
	Leave       string         `json:"leave,omitempty"`   // no more for this one: its address, or First
	Weigh       []Setting      `json:"weigh,omitempty"`   // weights of clusters, named in the same way
	Notices     *bool          `json:"notices,omitempty"` // on the desktop; they are no part of the rules

	AllowNative []string `json:"allow_native,omitempty"` // projects to allow, including their native programs
	DenyNative  []string `json:"deny_native,omitempty"`  // projects that may no longer run native programs, or all

	Partners      *bool     `json:"partners,omitempty"`
	AllowPartners []string  `json:"allow_partners,omitempty"` // by address, title or ID
	DenyPartners  []string  `json:"deny_partners,omitempty"`
	KnownPartners []Partner `json:"-"` // what those names can refer to; set by the caller of Apply

	EvenIfLast bool `json:"-"` // Leave may name the only cluster; the client then waits for a Join

	Replace *Replacement `json:"-"` // set only by the client itself, once it has verified a closing notice
}

// Join is a cluster to compute for, too.
type Join struct {
	URL    string         `json:"url"`
	ID     task.ClusterID `json:"id"`
	First  bool           `json:"first,omitempty"` // it is the one that the client began with, and left
	Weight int            `json:"weight"`
	Allow  []string       `json:"allow"`            // its projects; all: every one
	Native []string       `json:"native,omitempty"` // projects to allow, including their native programs
}

// Grants reports that it allows the client something new, other than to go on after a pause.
func (c *Change) Grants() bool {
	return len(c.Allow)+len(c.AllowNative)+len(c.Weights)+len(c.Set)+len(c.Weigh)+len(c.AllowPartners) > 0 || c.Join != nil || c.Preset != "" ||
		c.Replace != nil || c.Partners != nil && *c.Partners
}

// Setting is one limit or condition, by the name that it has in the rules' file.
type Setting struct {
	Name  string `json:"name"`
	Value string `json:"value"`
}

// Machine is the client that is steered.
type Machine interface {
	Status() Status
	Change(ctx context.Context, c Change) error      // keeps the rules, and returns when they hold: after a pause nothing runs
	Projects(ctx context.Context) ([]Project, error) // asks the cluster for some seconds; what is known without it comes beside an error
	Credit(ctx context.Context) Credit               // likewise
	Energy() []diary.Day
	Log() []Line
	Login(uid int) string // address of its page that logs one browser of a user's in, once; "": there is none
}

type Line struct {
	At   time.Time `json:"at"`
	Text string    `json:"text"`
}

// Names with a meaning of their own.
const (
	All   = "all"   // every project
	First = "first" // the cluster that a client computed for first
)

var errNoClock = errors.New("hours: this machine's time zone is unknown, because TZ is not a valid time zone. Set it for the client, for example TZ=Europe/Berlin, or unset it")

// Apply returns the rules after a change, for a machine. What it refuses comes with a sentence for the owner.
func (c *Change) Apply(r plan.Rules, m *plan.Machine) (plan.Rules, error) {
	r.Clusters = slices.Clone(r.Clusters)
	if c.Paused != nil {
		r.Paused, r.PausedUntil = *c.Paused, time.Time{}
		if c.PausedUntil != nil {
			r.PausedUntil = *c.PausedUntil
		}
	}
	if c.Finishing != nil {
		r.Finishing = *c.Finishing
	}
	if c.Preset != "" {
		if _, err := settings.Preset(&r, c.Preset, m); err != nil {
			return r, err
		}
	}
	for _, s := range c.Set {
		if err := settings.Choose(&r, s.Name, s.Value); err != nil {
			return r, err
		}
		if s.Name == "hours" && len(r.When.Hours) > 0 && m.Senses.Known&plan.SenseClock == 0 {
			return r, errNoClock
		}
	}
	if err := c.clusters(&r); err != nil {
		return r, err
	}
	c, err := c.applyPartners(&r)
	if err != nil {
		return r, err
	}
	err = cmp.Or(grant(&r, c.Allow, allow), grant(&r, c.AllowNative, allowNative), withdraw(&r, c.DenyNative, denyNative), withdraw(&r, c.Deny, deny))
	if err != nil {
		return r, err
	}
	r.DropWeights()
	for p, w := range c.Weights {
		if err := at(&r, p, func(of *plan.Projects, project, _ string) error {
			if of.Weights == nil {
				of.Weights = map[string]int{}
			}
			of.Weights[project] = w
			if w == 0 {
				delete(of.Weights, project)
			}
			return nil
		}); err != nil {
			return r, err
		}
	}
	return r, r.Validate()
}

// edit changes the permission of one of a cluster's projects. said is the project's name as the owner typed it.
type edit func(of *plan.Projects, project, said string) error

// grant applies an edit to each project.
func grant(r *plan.Rules, projects []string, change edit) error {
	for _, p := range projects {
		if err := at(r, p, change); err != nil {
			return err
		}
	}
	return nil
}

// withdraw is like grant, but All means the projects of every cluster.
func withdraw(r *plan.Rules, projects []string, change edit) error {
	if !slices.Contains(projects, All) {
		return grant(r, projects, change)
	}
	err := change(&r.Projects, All, All)
	for i := range r.Clusters {
		err = cmp.Or(err, change(&r.Clusters[i].Projects, All, All))
	}
	return err
}

// at applies an edit at a project's cluster. said is PROJECT, or PROJECT@ADDRESS for all clusters but the first.
func at(r *plan.Rules, said string, change edit) error {
	project, name, further := strings.Cut(Qualify(r, said), "@")
	i := find(r, name)
	switch {
	case further && i < 0:
		return fmt.Errorf("%s: %w", said, notJoined(name))
	case further:
		return change(&r.Clusters[i].Projects, project, said)
	case r.LeftAll():
		return errors.New("this machine has left every cluster. " + Status{Code: CodeLeft}.Remedy().String())
	case r.Left:
		return fmt.Errorf("specify the project's cluster too, as in %s", Full(project, r.Clusters[0].Name()))
	}
	return change(&r.Projects, project, said)
}

// allow lets a project compute. The old lists stay as they are, here and below: others may hold them.
func allow(of *plan.Projects, project, _ string) error {
	switch {
	case project == All:
		of.AllowAll, of.Allow = true, nil
	case !of.AllowAll && !slices.Contains(of.Allow, project):
		of.Allow = append(slices.Clip(of.Allow), project)
	}
	return nil
}

func deny(of *plan.Projects, project, said string) error {
	switch {
	case project == All:
		*of = plan.Projects{}
		return nil
	case of.AllowAll:
		return fmt.Errorf("all projects are allowed, so %s cannot be denied individually. List the projects you want instead: sheaf client deny all, then sheaf client allow PROJECT", said)
	case !slices.Contains(of.Allow, project):
		return fmt.Errorf("project %s is not in the list of allowed projects", said)
	}
	is := func(other string) bool { return other == project }
	of.Allow, of.Native = slices.DeleteFunc(slices.Clone(of.Allow), is), slices.DeleteFunc(slices.Clone(of.Native), is)
	return nil
}

// Full is how the owner names a project of a cluster. cluster is "" for the first one.
func Full(project, cluster string) string {
	if cluster == "" {
		return project
	}
	return project + "@" + cluster
}

// AppendFull appends the Full names of a cluster's projects to a list.
func AppendFull(list []string, cluster string, projects ...string) []string {
	for _, p := range projects {
		list = append(list, Full(p, cluster))
	}
	return list
}

func notJoined(name string) error {
	return fmt.Errorf("this machine has not joined a cluster named %s; to list its clusters, run: sheaf client clusters", name)
}

func find(r *plan.Rules, name string) int {
	return slices.IndexFunc(r.Clusters, func(c plan.Cluster) bool { return c.Name() == name })
}

func (c *Change) clusters(r *plan.Rules) error {
	if c.Replace != nil {
		return c.Replace.apply(r)
	}
	if c.Join != nil {
		if err := c.Join.apply(r); err != nil {
			return err
		}
	}
	for _, w := range c.Weigh {
		weight, err := strconv.Atoi(w.Value)
		if err != nil || weight < 1 || weight > plan.MaxWeight {
			return fmt.Errorf("%s: invalid weight %.40q; expected 1 to %d", w.Name, w.Value, plan.MaxWeight)
		}
		switch i := find(r, w.Name); {
		case w.Name == First && !r.Left:
			r.First = weight
		case i >= 0:
			r.Clusters[i].Weight = weight
		default:
			return notJoined(w.Name)
		}
	}
	if c.Leave == "" {
		return nil
	}
	switch i := find(r, c.Leave); {
	case i < 0 && (c.Leave != First || r.Left):
		return notJoined(c.Leave)
	case !c.EvenIfLast && (len(r.Clusters) == 0 || len(r.Clusters) == 1 && r.Left):
		return errors.New("this is the client's only cluster; to stop the client permanently, run: sheaf client leave")
	case i < 0:
		r.Left, r.First, r.Projects = true, 0, plan.Projects{}
	default:
		r.Clusters = slices.Delete(r.Clusters, i, i+1)
	}
	return nil
}

func (j *Join) apply(r *plan.Rules) error {
	c := plan.Cluster{ID: j.ID, URL: j.URL, Weight: j.Weight}
	for _, p := range j.Allow {
		_ = allow(&c.Projects, p, p) // which refuses nothing
	}
	for _, p := range j.Native {
		if err := allowNative(&c.Projects, p, p); err != nil {
			return err
		}
	}
	for _, joined := range r.Clusters {
		if joined.ID == j.ID {
			return fmt.Errorf("%s is the cluster %s, which this machine has already joined", j.URL, joined.Name())
		}
	}
	switch {
	case find(r, c.Name()) >= 0:
		return fmt.Errorf("%s now serves a different cluster from the one this machine joined. Leave the old cluster first: sheaf client leave %s", j.URL, c.Name())
	case !j.First:
		r.Clusters = append(r.Clusters, c)
	case !r.Left:
		return fmt.Errorf("this machine has already joined the cluster at %s", j.URL)
	default:
		r.Left, r.First, r.Projects = false, c.Weight, c.Projects
	}
	return nil
}
