package httpapi

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/download"
	"github.com/sheafgrid/sheaf/internal/licenses"
	"github.com/sheafgrid/sheaf/internal/tab"
	"github.com/sheafgrid/sheaf/internal/web"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

// How many rows pages show.
const (
	maxLatestJobs   = 8 // on the first page
	maxJobsShown    = 100
	maxProjects     = 200
	maxSheavesShown = 50
	maxPeople       = 100
	maxEntries      = 20
)

// pages mounts what a browser shows. Pages come from this node's own state, and say when it is old.
func (s *Server) pages() {
	s.mux.Handle("GET /assets/", http.StripPrefix("/assets/", http.FileServerFS(web.Assets())))
	s.page("/{$}", "overview", s.overviewPage)
	s.page("/projects", "projects", s.projectsPage)
	s.page("/projects/{project}", "projects", s.projectPage)
	s.page("/jobs", "jobs", s.pageOfState(func(v view, top web.Top) web.Page {
		jobs, more := v.rows(maxJobsShown, 0)
		return web.Jobs{Top: top, Jobs: jobs, More: more}
	}))
	s.page("/jobs/{job}", "jobs", s.jobPage)
	s.page("/people", "people", s.peoplePage)
	s.page("/teams/{team}", "people", s.teamPage)
	s.page("/shares", "shares", s.sharesPage)
	s.page("/log", "log", s.logPage)
	s.mux.HandleFunc("GET /health", s.serveHealth)
	s.pageAnyway("/give", "give", s.givePage)
	s.mux.HandleFunc("GET "+tab.Path+"{version}/{name}", s.try(s.serveTab))
	s.mux.HandleFunc("GET "+download.Path+"{name}", s.try(s.serveDownload))
	s.mux.HandleFunc("GET /licenses.txt", s.text(func(*http.Request) ([]byte, error) { return []byte(licenses.Text()), nil }))
	s.pageAnyway("/bring", "bring", func(_ *http.Request, top web.Top) (web.Page, error) { return web.Bring{Top: top}, nil })
	s.pageAnyway("/api", "api", func(_ *http.Request, top web.Top) (web.Page, error) {
		routes, err := publicRoutes()
		return web.API{Top: top, Pin: s.cfg.ServerPin(), Routes: routes}, err
	})
}

// page mounts a page of what the cluster has. A node that has just come up cannot show it yet.
func (s *Server) page(path, here string, fn func(*http.Request, web.Top) (web.Page, error)) {
	s.pageAnyway(path, here, func(r *http.Request, top web.Top) (web.Page, error) {
		if err := s.cfg.Members.NotYet(); err != nil {
			return nil, err
		}
		return fn(r, top)
	})
}

// pageAnyway mounts a page that says something at any time.
func (s *Server) pageAnyway(path, here string, fn func(*http.Request, web.Top) (web.Page, error)) {
	s.mux.HandleFunc("GET "+path, func(w http.ResponseWriter, r *http.Request) {
		top, known := s.top(w, here), s.cfg.Members.NotYet() == nil
		page, err := fn(r, top)
		status := http.StatusOK
		if err != nil {
			e := s.refusal(err)
			page, status = web.Wrong{Top: top, Text: e.Text, Soon: !known}, e.Code.HTTPStatus()
		}
		s.sendPage(w, page, status)
	})
}

func (s *Server) top(w http.ResponseWriter, here string) web.Top {
	top := web.Top{Here: here, Cluster: s.clusterView(), Stale: s.stale(w) && s.cfg.Members.NotYet() == nil && s.cfg.Members.Behind()}
	top.Cluster.Cluster = s.cfg.Cluster // which a node knows before its state does
	for _, m := range top.Cluster.Members {
		if m.Node == s.cfg.Name {
			top.URL = m.URL
		}
	}
	return top
}

// stale reports whether this node's data may be old, and says so in a header.
func (s *Server) stale(w http.ResponseWriter) bool {
	if s.cfg.Node.Serving() {
		return false
	}
	w.Header().Set(headerStale, "true")
	return true
}

func (s *Server) sendPage(w http.ResponseWriter, page web.Page, status int) {
	var b bytes.Buffer
	if err := s.cfg.Pages.Write(&b, page); err != nil {
		s.cfg.Logger.Error("a page could not be made", "error", err)
		http.Error(w, "the page could not be made", http.StatusInternalServerError)
		return
	}
	h := w.Header()
	h.Set("Content-Type", "text/html; charset=utf-8")
	policy := "default-src 'none'; style-src 'self'; script-src 'self'; img-src 'self' data:; base-uri 'none'; form-action 'self'; frame-ancestors 'none'; connect-src 'self'"
	if _, computes := page.(web.Give); computes { // a closing tab tells every coordinator
		policy += " " + strings.Join(s.origins(), " ")
		tab.Isolate(h)
	}
	h.Set("Content-Security-Policy", policy)
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("Cache-Control", "no-store")
	w.WriteHeader(status)
	_, _ = w.Write(b.Bytes()) // see send
}

// hoursWithin is how long the first page waits for the public log. The next reader goes on from there.
const hoursWithin = time.Second

func (s *Server) overviewPage(r *http.Request, top web.Top) (web.Page, error) {
	page := s.first.get(func() (p web.Overview) {
		s.view(func(v view) {
			p.Jobs, _ = v.rows(maxLatestJobs, 0)
			p.Projects, _ = v.projects(maxLatestJobs)
			p.Spread = v.Cluster().Spread
		})
		ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), hoursWithin) // others wait for the same page
		defer cancel()
		var err error
		if p.Hours, err = s.lastHours(ctx); err != nil {
			s.cfg.Logger.Debug("the first page goes without its chart", "error", err)
		}
		return p
	})
	page.Top, page.Now = top, s.overview()
	return page, nil
}

func (v view) rows(most int, of task.ProjectID) (jobs []protocol.JobView, more int) {
	newest, more := v.newest(most, func(j *state.Job, _ *task.JobSpec) bool { return of == 0 || j.Project == of })
	for _, n := range newest {
		jobs = append(jobs, v.row(n, task.Key{}))
	}
	jobs, further := v.withChains(jobs, most, func(c *state.Chain) bool { return of == 0 || c.Project == of })
	return jobs, more + further
}

func (s *Server) jobPage(r *http.Request, top web.Top) (web.Page, error) {
	var ofChain web.Page
	if isChain, err := s.withCurve(r, func(chain protocol.JobView, curve table.Sheet) error {
		ofChain = chainPage(r, top, chain, curve)
		return nil
	}); isChain {
		return ofChain, err
	}
	page, there := web.Job{Top: top}, s.census()
	var sweep []sweepJob
	err := s.withJob(r, func(v view, n task.JobNumber) error {
		page.Job, sweep = v.job(n, task.Key{}, there), v.sweep(n)
		j, _ := v.Job(n)
		sealed := v.Stage(j.Stages[0]).Sealed
		from := sealed - min(sealed, maxSheavesShown) // chunks are sealed about in their order
		v.SealedParts(j.Stages[0], from, from+2*maxSheavesShown, func(p state.Part) { page.Sheaves = append(page.Sheaves, sheafView(p)) })
		slices.Reverse(page.Sheaves)
		page.Sheaves = page.Sheaves[:min(len(page.Sheaves), maxSheavesShown)]
		page.More = int(sealed) - len(page.Sheaves)
		return nil
	})
	if err == nil && !page.Job.Forgotten() {
		page.Results = s.resultsOf(r, page.Job.Job, sweep)
	}
	return page, err
}

func (s *Server) pageOfState(fn func(view, web.Top) web.Page) func(*http.Request, web.Top) (web.Page, error) {
	return func(_ *http.Request, top web.Top) (page web.Page, err error) {
		s.view(func(v view) { page = fn(v, top) })
		return page, nil
	}
}

func (v view) projects(most int) (all []web.Project, more int) {
	running, ended := map[task.ProjectID]int{}, map[task.ProjectID]int{}
	v.eachShown(func(project task.ProjectID, is state.JobState) {
		if is == state.JobRunning {
			running[project]++
		} else {
			ended[project]++
		}
	})
	v.Projects(func(id task.ProjectID, _ *state.Project) {
		one := v.project(id)
		one.Running, one.Ended = running[id], ended[id]
		all = append(all, one)
	})
	slices.Reverse(all)
	slices.SortStableFunc(all, func(a, b web.Project) int { return cmp.Compare(min(b.Running, 1), min(a.Running, 1)) })
	shown := min(len(all), most)
	return all[:shown], len(all) - shown
}

func (v view) project(id task.ProjectID) web.Project {
	p := v.Project(id)
	owner := v.Account(p.Owner)
	return web.Project{
		ProjectView: protocol.ProjectView{Name: p.Name, Description: p.Description, Owner: owner.Key, Credit: -p.Spent, Class: v.Shares.ClassOf(id), Until: p.Until},
		OwnerName:   owner.Name, Created: p.Created,
	}
}

func (s *Server) projectsPage(r *http.Request, top web.Top) (web.Page, error) {
	past, err := s.pastDays(r.Context())
	if err != nil {
		s.cfg.Logger.Debug("the page of projects goes without earlier days", "error", err)
	}
	page := web.Projects{Top: top}
	s.view(func(v view) {
		page.Projects, page.More = v.projects(maxProjects)
		page.Weigh(past.Days, v.shares())
	})
	return page, nil
}

func (s *Server) projectPage(r *http.Request, top web.Top) (web.Page, error) {
	page, name := web.ProjectPage{Top: top}, r.PathValue("project")
	found := false
	s.view(func(v view) {
		var id task.ProjectID
		if id, found = v.ProjectByName(name); !found {
			return
		}
		page.Project = v.project(id)
		page.Jobs, page.More = v.rows(maxJobsShown, id)
		version := task.VersionID(0)
		v.Versions(func(one *state.Version) {
			version++
			_, app := v.ProgramVersion(version)
			if app.Project != id {
				return
			}
			b := web.Program{App: app.Name, Digest: one.Program, Published: one.Published}
			if on := task.PlatformOf(one.Meter); on.Native() {
				b.System = systemName(on.OS) + " " + on.Arch
			}
			page.Programs = append(page.Programs, b)
		})
	})
	if !found {
		return nil, protocol.Refuse(protocol.CodeNotFound, "there is no project %q in this cluster", name)
	}
	slices.Reverse(page.Programs)
	return page, nil
}

func (s *Server) peoplePage(_ *http.Request, top web.Top) (web.Page, error) {
	c := s.volunteers()
	return web.People{
		Top: top, Now: s.overview(), Accounts: c.Accounts[:min(len(c.Accounts), maxPeople)], Teams: c.Teams[:min(len(c.Teams), maxPeople)],
		Listed: len(c.Accounts), Unlisted: c.Unlisted, Systems: c.systems, Spread: c.spread,
	}, nil
}

func (s *Server) teamPage(r *http.Request, top web.Top) (web.Page, error) {
	name, c := r.PathValue("team"), s.volunteers()
	at := slices.IndexFunc(c.Teams, func(t protocol.ListedTeam) bool { return t.Team == name })
	if at < 0 {
		return nil, protocol.Refuse(protocol.CodeNotFound, "nobody who is listed here belongs to a team %q", name)
	}
	page := web.Team{Top: top, Team: c.Teams[at]}
	for _, a := range c.Accounts {
		if a.Team == name && len(page.Accounts) < maxPeople {
			a.Team = "" // the page says it
			page.Accounts = append(page.Accounts, a)
		}
	}
	return page, nil
}

func (s *Server) sharesPage(r *http.Request, top web.Top) (web.Page, error) {
	past, err := s.pastDays(r.Context())
	page := web.Shares{Top: top, Waits: s.waits(), Days: past.Days}
	s.view(func(v view) { page.Policy, page.Today = v.policy(), v.shares() })
	return page, err
}

func (s *Server) logPage(r *http.Request, top web.Top) (web.Page, error) {
	page := web.Log{Top: top}
	s.view(func(v view) { page.Size, page.Root = v.Log.Tree() })
	if page.Size > 0 {
		latest, err := s.cfg.Log.Bundle(r.Context(), (page.Size-1)/protocol.BundleEntries)
		if err != nil {
			return nil, err
		}
		for i := len(latest) - 1; i >= max(0, len(latest)-maxEntries); i-- {
			e, err := protocol.DecodeLogEntry(latest[i])
			if err != nil {
				return nil, err
			}
			page.Entries = append(page.Entries, e)
		}
	}
	if key, err := s.cfg.Log.Key(); err == nil { // there is none before the cluster's first entry
		page.Key = key
	}
	return page, nil
}

func publicRoutes() (routes []web.Route, err error) {
	var d struct {
		Paths map[string]map[string]struct {
			Summary     string
			Description string // who has to sign
		}
	}
	if err := json.Unmarshal(openAPI, &d); err != nil {
		return nil, err
	}
	for path, methods := range d.Paths {
		if get, ok := methods["get"]; ok && get.Description == "" && strings.HasPrefix(path, "/v1/") {
			routes = append(routes, web.Route{Method: "GET", Path: path, About: get.Summary})
		}
	}
	slices.SortFunc(routes, func(a, b web.Route) int { return strings.Compare(a.Path, b.Path) })
	return routes, nil
}
