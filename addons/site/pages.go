package site

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/addons/site/summary"
	"github.com/sheafgrid/sheaf/addons/site/web"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/coordinator/views"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/lineage"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// How many rows pages show.
const (
	maxLatestJobs   = 8 // on the first page
	maxFeatured     = 5 // projects on the first page
	maxJobsShown    = 100
	maxProjects     = 200
	maxSheavesShown = 50
	maxPeople       = 100
	maxEntries      = 20
)

// hoursWithin is how long the home page waits for the public log. The next request resumes where this one stopped.
const hoursWithin = time.Second

func (s *Site) overviewPage(r *http.Request, top web.Top) (web.Page, error) {
	page := s.first.Get(views.FreshFor, func() (p web.Overview) {
		p.Jobs, _ = s.Views.LatestJobs(context.WithoutCancel(r.Context()), task.Key{}, maxLatestJobs, 0)
		s.Node.View(func(v *state.State) {
			p.Projects, _ = listProjects(v, maxFeatured)
			p.Spread = v.Cluster().Spread
		})
		ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), hoursWithin) // others wait for the same page
		defer cancel()
		var err error
		if p.Hours, err = s.summary.LastHours(ctx); err != nil {
			s.Logger.Debug("rendering the home page without its chart", "error", err)
		}
		return p
	})
	page.Top, page.Now = top, s.summary.Overview()
	page.Titles = s.titles(page.Jobs)
	return page, nil
}

func (s *Site) jobsPage(r *http.Request, top web.Top) (web.Page, error) {
	page := web.Jobs{Top: top}
	page.Jobs, page.More = s.Views.LatestJobs(r.Context(), s.Visitor(r), maxJobsShown, 0)
	page.Titles = s.titles(page.Jobs)
	return page, nil
}

// titles returns the titles of the jobs' projects, by name.
func (s *Site) titles(jobs []protocol.JobView) map[string]string {
	titles := map[string]string{}
	s.Node.View(func(v *state.State) {
		for _, j := range jobs {
			if id, ok := v.ProjectByName(j.Project); ok {
				titles[j.Project] = v.Project(id).Profile.Sanitized().Title
			}
		}
	})
	return titles
}

func (s *Site) jobPage(r *http.Request, top web.Top) (web.Page, error) {
	if chain, ok := s.Views.Chain(r.PathValue("job"), s.Visitor(r)); ok {
		top.Titles = s.titles([]protocol.JobView{chain})
		return s.chainPage(r, top, chain)
	}
	page, there, reader := web.Job{Top: top}, s.Views.Census(), s.Visitor(r)
	var sweep []sweepJob
	err := s.Views.WithJob(r.PathValue("job"), func(v *state.State, n task.JobNumber) {
		if page.Job = views.Job(v, n, reader, there); page.Job.Withheld() {
			return
		}
		j, _ := v.Job(n)
		page.Own, sweep = owns(v, j, reader) && !page.Job.Forgotten(), sweepOf(v, n, reader)
		sealed := v.Stage(j.Stages[0]).Sealed
		from := sealed - min(sealed, maxSheavesShown) // chunks are sealed about in their order
		v.SealedParts(j.Stages[0], from, from+2*maxSheavesShown, func(p state.Part) { page.Sheaves = append(page.Sheaves, views.Sheaf(p)) })
		slices.Reverse(page.Sheaves)
		page.Sheaves = page.Sheaves[:min(len(page.Sheaves), maxSheavesShown)]
		page.More = int(sealed) - len(page.Sheaves)
	})
	if errors.Is(err, views.ErrArchived) {
		page.Job, err = s.Views.Status(r.PathValue("job"), reader)
	}
	page.Titles = s.titles([]protocol.JobView{page.Job})
	if err == nil && !page.Job.Forgotten() && !page.Job.Withheld() {
		s.addResults(r, &page, sweep)
	} else {
		page.Results.Statement = lineage.Reported(page.Job.Sample, page.Job.Errata > 0)
	}
	return page, err
}

// listProjects returns up to most projects, and the number left out. Those that a visitor can help now come first.
func listProjects(v *state.State, most int) (all []web.Project, more int) {
	running, ended := map[task.ProjectID]int{}, map[task.ProjectID]int{}
	for l, n := range v.Archive.Listed() {
		if l.State == state.JobRunning {
			running[l.Project] += n
		} else {
			ended[l.Project] += n
		}
	}
	native, restricted := allRunning(v, isNative), allRunning(v, isRestricted)
	for id := range v.Projects() {
		one := projectOf(v, id)
		one.Running, one.Ended = running[id], ended[id]
		one.NeedsClient, one.Restricted = native[id], restricted[id]
		all = append(all, one)
	}
	slices.Reverse(all)
	slices.SortStableFunc(all, func(a, b web.Project) int { return cmp.Compare(rank(a), rank(b)) })
	shown := min(len(all), most)
	return all[:shown], len(all) - shown
}

// rank orders projects. Anybody can be a guest, so a guest's project never displaces a busy one that was vouched for.
func rank(p web.Project) int {
	switch {
	case p.Running+p.Ended == 0:
		return 4
	case p.Running == 0 || p.Restricted:
		return 3
	case p.Class == charter.Guest:
		return 2
	case p.NeedsClient:
		return 1
	}
	return 0
}

func isNative(spec *task.JobSpec) bool     { return task.PlatformOf(spec.Meter).Native() }
func isRestricted(spec *task.JobSpec) bool { return spec.Private.Restricted() }

// allRunning reports, for each project with running jobs, whether all of them pass the test.
func allRunning(v *state.State, test func(*task.JobSpec) bool) map[task.ProjectID]bool {
	all := map[task.ProjectID]bool{}
	for _, n := range v.ActiveJobs() {
		j, spec := v.Job(n)
		if soFar, seen := all[j.Project]; soFar || !seen {
			all[j.Project] = test(spec)
		}
	}
	return all
}

func projectOf(v *state.State, id task.ProjectID) web.Project {
	p := v.Project(id)
	return web.Project{ProjectView: views.Project(v, id), OwnerName: v.Account(p.Owner).Name, Created: p.Created, MembersOnly: v.Cluster().MembersOnly}
}

func (s *Site) projectsPage(r *http.Request, top web.Top) (web.Page, error) {
	past, err := s.summary.PastDays(r.Context())
	if err != nil {
		s.Logger.Debug("rendering the projects page without earlier days", "error", err)
	}
	page := web.Projects{Top: top, Now: s.summary.Overview()}
	s.Node.View(func(v *state.State) {
		page.Projects, page.More = listProjects(v, maxProjects)
		page.Weigh(past.Days, views.Shares(v))
	})
	return page, nil
}

func (s *Site) projectPage(r *http.Request, top web.Top) (web.Page, error) {
	page, name := web.ProjectPage{Top: top, Now: s.summary.Overview()}, r.PathValue("project")
	found := false
	var id task.ProjectID
	s.Node.View(func(v *state.State) {
		id, found = v.ProjectByName(name)
		if !found {
			return
		}
		page.Project = projectOf(v, id)
		page.Project.NeedsClient, page.Project.Restricted = allRunning(v, isNative)[id], allRunning(v, isRestricted)[id]
		for version, one := range v.Versions() {
			_, app := v.ProgramVersion(version)
			if app.Project != id {
				continue
			}
			b := web.Program{App: app.Name, Published: one.Published}
			if !one.Private {
				b.Digest = one.Program
			}
			if on := task.PlatformOf(one.Meter); on.Native() {
				b.System = summary.SystemName(on)
			}
			page.Programs = append(page.Programs, b)
		}
	})
	if !found {
		return nil, protocol.Refuse(protocol.CodeNotFound, "there is no project %q in this cluster", name)
	}
	page.Jobs, page.More = s.Views.LatestJobs(r.Context(), s.Visitor(r), maxJobsShown, id)
	slices.Reverse(page.Programs)
	return page, nil
}

func (s *Site) peoplePage(_ *http.Request, top web.Top) (web.Page, error) {
	c := s.summary.Volunteers()
	return web.People{
		Top: top, Now: s.summary.Overview(), Accounts: c.Accounts[:min(len(c.Accounts), maxPeople)], Teams: c.Teams[:min(len(c.Teams), maxPeople)],
		Listed: len(c.Accounts), Unlisted: c.Unlisted, Systems: c.Systems, Spread: c.Spread,
	}, nil
}

func (s *Site) teamPage(r *http.Request, top web.Top) (web.Page, error) {
	name, c := r.PathValue("team"), s.summary.Volunteers()
	var team *protocol.ListedTeam
	s.Node.View(func(v *state.State) { team = v.Registry.Team(name) })
	if team == nil || team.Accounts == 0 {
		return nil, protocol.Refuse(protocol.CodeNotFound, "no publicly listed volunteer belongs to team %q", name)
	}
	page := web.Team{Top: top, Team: *team}
	for _, a := range c.Accounts {
		if a.Team == name && len(page.Accounts) < maxPeople {
			a.Team = "" // the page says it
			page.Accounts = append(page.Accounts, a)
		}
	}
	return page, nil
}

func (s *Site) sharesPage(r *http.Request, top web.Top) (web.Page, error) {
	past, err := s.summary.PastDays(r.Context())
	page := web.Shares{Top: top, Waits: s.Waits(), Days: past.Days}
	s.Node.View(func(v *state.State) { page.Policy, page.Today = views.Policy(v), views.Shares(v) })
	return page, err
}

func (s *Site) logPage(r *http.Request, top web.Top) (web.Page, error) {
	page := web.Log{Top: top}
	s.Node.View(func(v *state.State) { page.Size, page.Root = v.Log.Tree() })
	if page.Size > 0 {
		latest, err := s.Log.Bundle(r.Context(), (page.Size-1)/protocol.BundleEntries)
		if err != nil {
			return nil, err
		}
		for _, entry := range slices.Backward(latest[max(0, len(latest)-maxEntries):]) {
			e, err := protocol.DecodeLogEntry(entry)
			if err != nil {
				return nil, err
			}
			page.Entries = append(page.Entries, e)
		}
	}
	if key, err := s.Log.Key(); err == nil { // there is none before the cluster's first entry
		page.Key = key
	}
	return page, nil
}

// apiPage lists the routes of the OpenAPI document that need no signature.
func (s *Site) apiPage(_ *http.Request, top web.Top) (web.Page, error) {
	var routes []web.Route
	var d struct {
		Paths map[string]map[string]struct {
			Summary     string
			Description string // who has to sign
		}
	}
	if err := json.Unmarshal(s.OpenAPI, &d); err != nil {
		return nil, err
	}
	for path, methods := range d.Paths {
		if get, ok := methods["get"]; ok && get.Description == "" && strings.HasPrefix(path, "/v1/") {
			routes = append(routes, web.Route{Path: path, About: get.Summary})
		}
	}
	slices.SortFunc(routes, func(a, b web.Route) int { return strings.Compare(a.Path, b.Path) })
	return web.API{Top: top, Pin: s.ServerPin(), Routes: routes}, nil
}
