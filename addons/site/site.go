package site

import (
	"bytes"
	"context"
	"net/http"
	"strings"

	"github.com/sheafgrid/sheaf/addons/site/download"
	"github.com/sheafgrid/sheaf/addons/site/summary"
	"github.com/sheafgrid/sheaf/addons/site/tab"
	"github.com/sheafgrid/sheaf/addons/site/web"
	"github.com/sheafgrid/sheaf/coordinator/addon"
	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/coordinator/health"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/integrity/identity"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Config holds the dependencies of a Site.
type Config struct {
	addon.Core
	Downloads *download.Offer                            // the files that /give offers; may be nil
	Lending   func(reader task.Key) protocol.LendingView // returns the figures for /partners
	Waits     func() protocol.WaitsView
	BOINC     gateway // may be set after New, but before the first request

	SeesDetails func(*http.Request) bool // reports whether a visitor may see the operator's details about the nodes
}

// Site is the website of one coordinator.
type Site struct {
	Config
	first    pace.Cached[web.Overview] // the home page
	erring   pace.Cached[[]protocol.HostView]
	tables   tables
	summary  summary.Reader
	live     *feed
	codes    codes
	retrying turns
}

// gateway serves BOINC clients.
type gateway interface {
	Enabled() bool
	MovedURL() string
}

// New returns a Site.
func New(cfg Config) *Site {
	s := &Site{Config: cfg, retrying: make(turns, 1), tables: tables{making: make(turns, 1), drawing: make(turns, 1)}}
	s.tables.kept.Capacity, s.codes.issued.Capacity = tablesKept, maxCodes
	s.summary.Reader, s.summary.Log = cfg.Views, cfg.Log
	s.live = newFeed(s.event, s.membersOnly)
	return s
}

// Run waits until ctx ends, and then disconnects the viewers of the live figures.
func (s *Site) Run(ctx context.Context) error { return s.live.run(ctx) }

// Routes returns the site's handlers.
func (s *Site) Routes() answer.Routes {
	const job = "GET " + protocol.PathJobs + "/{job}"
	assets := http.StripPrefix("/assets/", http.FileServerFS(web.Assets()))
	return answer.Routes{
		"GET /{$}":                               s.statePage("overview", s.overviewPage),
		"GET /news":                              s.statePage("news", func(_ *http.Request, top web.Top) (web.Page, error) { return web.News{Top: top}, nil }),
		"GET /projects":                          s.statePage("projects", s.projectsPage),
		"GET /projects/{project}":                s.statePage("projects", s.projectPage),
		"GET /jobs":                              s.statePage("jobs", s.jobsPage),
		"GET /jobs/{job}":                        s.statePage("jobs", s.jobPage),
		"GET /people":                            s.statePage("people", s.peoplePage),
		"GET /teams/{team}":                      s.statePage("people", s.teamPage),
		"GET /shares":                            s.statePage("shares", s.sharesPage),
		"GET /partners":                          s.statePage("partners", s.partnersPage),
		"GET /log":                               s.statePage("log", s.logPage),
		"GET /give":                              s.page("give", s.givePage),
		"GET /bring":                             s.page("bring", func(_ *http.Request, top web.Top) (web.Page, error) { return web.Bring{Top: top}, nil }),
		"GET /api":                               s.page("api", s.apiPage),
		"GET " + protocol.PathJoin + "{code...}": s.statePage("", s.joinPage),
		"GET " + protocol.PathSignIn:             s.Forward.Confirmed(answer.JSON(s.issueCode)),
		"GET /signin":                            s.errorsAsPages(s.Forward.Confirmed(s.signIn)),
		"POST /signout":                          s.sameOrigin(s.signOut),
		"POST /jobs/{job}/cancel":                s.form(s.cancel),
		"POST /jobs/{job}/retry":                 s.form(s.retry),
		"GET /health":                            s.serveHealth,

		"GET " + protocol.PathLive:     answer.Always(s.live.ServeHTTP),
		"GET " + protocol.PathOverview: s.Forward.Local(answer.JSON(answer.Plain(s.summary.Overview))),
		"GET " + protocol.PathPeople:   s.Forward.Fresh(answer.JSON(answer.Plain(func() any { return s.summary.Volunteers().PeopleView }))),
		"GET " + protocol.PathDays:     s.Forward.Fresh(answer.JSON(func(r *http.Request) (any, error) { return s.summary.PastDays(r.Context()) })),

		job + "/table.csv": s.personal(s.Forward.Local(s.serveCSV)),
		job + "/plot.svg":  s.personal(s.Forward.Local(s.servePlot)),

		"GET " + protocol.PicturePath("{project}"): s.Forward.Local(s.servePicture),
		"GET " + protocol.PathLogo:                 s.Forward.Local(s.serveLogo),

		"GET " + tab.Path + "{version}/{name}": compressed(s.serveTab),
		"GET " + download.Path + "{name}":      s.serveDownload,
		"GET /assets/":                         compressed(answer.Always(assets.ServeHTTP)),
	}
}

// NoPage returns the handler for an address that has no route.
func (s *Site) NoPage() answer.Handler {
	return s.page("", func(*http.Request, web.Top) (web.Page, error) {
		return nil, protocol.Refuse(protocol.CodeNotFound, "there is no page at this address")
	})
}

// builder returns the data of a page, given the header that all pages share.
type builder func(*http.Request, web.Top) (web.Page, error)

// statePage is like page, for a page that a node cannot show until it has loaded the cluster's state.
func (s *Site) statePage(here string, fn builder) answer.Handler {
	return s.page(here, func(r *http.Request, top web.Top) (web.Page, error) {
		if err := s.Members.NotYet(); err != nil {
			return nil, err
		}
		return fn(r, top)
	})
}

// page returns the handler for a page under the menu item here. Errors are shown as pages too.
func (s *Site) page(here string, fn builder) answer.Handler {
	return s.errorsAsPages(s.personal(func(w http.ResponseWriter, r *http.Request) error {
		top, known := s.top(w, here), s.Members.NotYet() == nil
		if visitor := s.Visitor(r); !visitor.IsZero() {
			top.Visitor = identity.Name(visitor)
		}
		page, err := fn(r, top)
		status := http.StatusOK
		if err != nil {
			e := s.Refusal(err)
			page, status = web.Wrong{Top: top, Text: e.Text, Soon: !known}, e.Code.HTTPStatus()
		}
		s.sendPage(w, page, status)
		return nil
	}))
}

func (s *Site) errorsAsPages(serve answer.Handler) answer.Handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		if err := serve(w, r); err != nil {
			s.sendRefusal(w, err)
		}
		return nil
	}
}

func (s *Site) top(w http.ResponseWriter, here string) web.Top {
	top := web.Top{Here: here, Cluster: s.Views.ClusterView(), Stale: s.Forward.MarkStale(w) && s.Members.NotYet() == nil && s.Members.Behind()}
	top.Problems = health.Public(s.Members.Monitor.Health()).Problems
	top.Cluster.Cluster = s.Views.Cluster // which a node knows before its state does
	s.Node.View(func(v *state.State) { top.Profile = v.Cluster().Profile.Public() })
	top.URL = s.URL // for a node that is still joining; the list is newer if the certificate has changed
	for _, m := range top.Cluster.Members {
		if m.Node == top.Cluster.Node {
			top.URL = m.URL
		}
	}
	return top
}

// SendPage writes a gateway's page, with the header that all pages share.
func (s *Site) SendPage(w http.ResponseWriter, status int, page func(web.Top) web.Page) {
	s.sendPage(w, page(s.top(w, "")), status)
}

func (s *Site) sendPage(w http.ResponseWriter, page web.Page, status int) {
	var b bytes.Buffer
	if err := web.Write(&b, page); err != nil {
		s.Logger.Error("could not render a page", "error", err)
		http.Error(w, "could not render the page", http.StatusInternalServerError)
		return
	}
	h := w.Header()
	policy := "default-src 'none'; style-src 'self'; script-src 'self'; img-src 'self' data:; base-uri 'none'; form-action 'self'; frame-ancestors 'none'; connect-src 'self'"
	if _, computes := page.(web.Give); computes { // a closing tab tells every coordinator
		policy += " " + strings.Join(s.origins(), " ")
		tab.Isolate(h)
	}
	h.Set("Content-Security-Policy", policy)
	h.Set("Referrer-Policy", "same-origin") // with no-referrer, forms would send no Origin to check
	answer.Send(w, status, "text/html; charset=utf-8", "no-store", b.Bytes())
}
