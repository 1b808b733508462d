// Package gateway lets unmodified BOINC clients attach to a cluster, compute its tasks and be credited.
//
// It translates, and the engine knows nothing of BOINC: an account here is an ordinary account, a host an ordinary
// host, and a scheduler request becomes a protocol.Exchange. So nothing is acknowledged before it is durable (R1), and
// checks, shares and bans hold as for everybody. Any coordinator takes any request.
//
// It starts no goroutine, and keeps nothing in memory that another coordinator would miss.
package gateway

import (
	"net/http"
	"strings"
	"sync/atomic"

	"github.com/sheafgrid/sheaf/addons/boinc/formats"
	"github.com/sheafgrid/sheaf/addons/site/web"
	"github.com/sheafgrid/sheaf/coordinator/addon"
	"github.com/sheafgrid/sheaf/coordinator/lru"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/task"
)

// Config is what a Server is made of.
type Config struct {
	addon.Core
	SendPage    func(w http.ResponseWriter, status int, page func(web.Top) web.Page)
	Application *formats.Application // served unless the cluster has its own; may be nil
	Folder      string               // that Application was read from; what is signed there later takes its place. "": it stays
	OnDemand    bool                 // BOINC clients are served only once the cluster has an application
}

const maxCached = 1 << 16 // values in each cache of what takes long to compute and never changes

// Server answers BOINC's clients, account managers and statistics sites, and hands all else to the API.
type Server struct {
	Config
	mux   http.ServeMux
	turns *turns

	modules     lru.Cache[task.Digest, module]
	accountKeys lru.Cache[task.Digest, task.Key] // by a digest of the authenticator
	tickets     lru.Cache[task.Key, string]      // by host

	limits    *accountLimits
	export    pace.Cached[export]
	signed    signedFolder
	published atomic.Pointer[published]
}

// New makes a server.
func New(cfg Config) *Server {
	cfg.URL = baseOf(cfg.URL)
	s := &Server{Config: cfg, turns: newTurns(), limits: newAccountLimits()}
	s.modules.Capacity, s.accountKeys.Capacity, s.tickets.Capacity = maxCached, maxCached, maxCached
	for pattern, serve := range s.routes() {
		s.mux.HandleFunc(pattern, s.ifEnabled(serve))
	}
	s.mux.Handle("/", cfg.API)
	return s
}

// Enabled reports whether this node serves BOINC clients.
func (s *Server) Enabled() bool {
	return !s.OnDemand || s.publishedApplication() != nil && CheckAddress(s.URL) == nil
}

// ifEnabled leaves a route to the API while BOINC is off.
func (s *Server) ifEnabled(serve http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		switch {
		case s.Enabled():
			serve(w, r)
		case strings.HasPrefix(r.URL.Path, "/boinc/") && !s.Node.Serving():
			notNow(w) // this node may be behind, and a client gives up a job after a 404
		default:
			s.API.ServeHTTP(w, r)
		}
	}
}

// routes are all that is BOINC's. Whatever writes, or must not be old, goes through Requests.AtLeader.
func (s *Server) routes() map[string]http.HandlerFunc {
	routes := map[string]http.HandlerFunc{
		"GET /{$}":                                        s.serveMaster,
		"POST /" + pathScheduler:                          s.serveScheduler,
		"POST /" + pathUpload:                             s.serveUpload,
		"POST /" + pathDelivery:                           s.serveDelivery,
		"GET /" + pathApplication + "{name}":              s.serveApplication,
		"GET /" + pathBlob + "{digest}/{offset}/{length}": s.serveBlob,
		"GET /" + pathBlob + "{digest}/{offset}/{length}/{until}/{tag}": s.serveBlob,

		// Accounts and statistics.
		"GET /get_project_config.php": s.serveProjectConfig,
		"GET /notices.php":            s.ifOpen(s.serveNotices),
		"GET /" + pathNews:            s.ifOpen(s.serveNews),
		"GET /stats/{file}":           s.ifOpen(s.serveStatistics),

		"GET /" + pathAccount:  s.serveForm(web.BoincLogIn),
		"POST /" + pathAccount: s.serveSubmission(web.BoincLogIn, s.submitAccount),
		"GET /" + pathSignUp:   s.serveForm(web.BoincSignUp),
		"POST /" + pathSignUp:  s.serveSubmission(web.BoincSignUp, s.submitSignUp),
		"GET /get_passwd.php":  s.serveForm(web.BoincPassword),
		"POST /get_passwd.php": s.serveSubmission(web.BoincPassword, s.submitPassword),
	}
	calls := map[string]call{
		"lookup_account.php":   s.lookUpCall,
		"create_account.php":   s.createCall,
		"am_get_info.php":      s.getInfoCall,
		"am_set_info.php":      s.setInfoCall,
		"am_set_host_info.php": s.setHostInfoCall,
	}
	for _, base := range []string{"/", "/boinc/terms/{terms}/"} { // the second is web_rpc_url_base
		routes["GET "+base+"account_finish.php"] = s.serveSubmission(web.BoincLogIn, s.submitKey)
		for name, c := range calls {
			routes["GET "+base+name] = s.serveCall(c)
			routes["POST "+base+name] = s.serveCall(c)
		}
	}
	return routes
}

func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("X-Content-Type-Options", "nosniff")
	s.mux.ServeHTTP(w, s.fromOldAddress(r))
}

// AcceptDoubleSlashes serves "//NAME.php" like "/NAME.php". BOINC's PHP library builds such paths and follows no redirect,
// so this must wrap the outermost ServeMux.
func AcceptDoubleSlashes(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, ".php") && strings.Contains(r.URL.Path, "//") {
			r = withPath(r, strings.ReplaceAll(r.URL.Path, "//", "/"))
		}
		next.ServeHTTP(w, r)
	})
}

// baseOf is a coordinator's address as BOINC writes a project's: without a fingerprint, and with a slash at its end.
func baseOf(url string) string {
	url, _, _ = strings.Cut(url, "#")
	return strings.TrimSuffix(url, "/") + "/"
}

// ifOpen answers with status 503 while accounts are unavailable.
func (s *Server) ifOpen(serve http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if err := s.accountsOpen(); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		serve(w, r)
	}
}
