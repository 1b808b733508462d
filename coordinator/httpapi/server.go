// Package httpapi routes the HTTP requests of a coordinator's clients, and serves the API for reading: JSON, blobs and
// the public log. Its handlers parse a request, authenticate the reader, and encode what package views returns.
//
// Signed requests go to package requests, and uploads to package uploads. routes.go lists the core's routes, and says
// which ones the leader must answer. Add-ons mount further routes.
package httpapi

import (
	"context"
	_ "embed"
	"log/slog"
	"net/http"
	"strings"

	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/coordinator/archive"
	"github.com/sheafgrid/sheaf/coordinator/consensus"
	"github.com/sheafgrid/sheaf/coordinator/dispatch"
	"github.com/sheafgrid/sheaf/coordinator/forward"
	"github.com/sheafgrid/sheaf/coordinator/ledgerlog"
	"github.com/sheafgrid/sheaf/coordinator/members"
	"github.com/sheafgrid/sheaf/coordinator/private"
	"github.com/sheafgrid/sheaf/coordinator/requests"
	"github.com/sheafgrid/sheaf/coordinator/uploads"
	"github.com/sheafgrid/sheaf/coordinator/views"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

// Store reads the blobs of one area.
type Store = archive.Blobs

// Config holds the dependencies of a Server.
type Config struct {
	URL             string // where clients reach this node
	Node            *consensus.Node
	Dispatch        *dispatch.Dispatcher
	Log             *ledgerlog.Log
	Members         *members.Members
	Public, Outputs Store
	Private         *private.Files
	DirectPublic    storage.Direct // lets clients download public blobs from a bucket; may be nil

	Views    *views.Reader
	Forward  *forward.Forwarder
	Requests *requests.Server
	Uploads  *uploads.Server

	Holds   func(context.Context, task.Digest) (bool, error) // reports whether a public blob is here, without fetching it
	Refusal answer.Refuser
	Logger  *slog.Logger
}

// Server is the http.Handler for clients, publishers and browsers.
type Server struct {
	Config
	NoPage answer.Handler // answers browsers where no route does; may be nil, and may be set until the first request
	mux    http.ServeMux
}

// New returns a Server.
func New(cfg Config) *Server {
	s := &Server{Config: cfg}
	s.Mount(s.routes())
	return s
}

// Mount adds routes. The errors of their handlers are sent as refusals in JSON.
func (s *Server) Mount(routes answer.Routes) {
	for pattern, serve := range routes {
		s.mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) { s.call(serve, w, r) })
	}
}

func (s *Server) call(serve answer.Handler, w http.ResponseWriter, r *http.Request) {
	if err := serve(w, r); err != nil {
		s.fail(w, r, err)
	}
}

// wantsPage reports whether a browser is asking for something outside the API.
func wantsPage(r *http.Request) bool {
	return !strings.HasPrefix(r.URL.Path, "/v1/") && strings.Contains(r.Header.Get("Accept"), "text/html")
}

func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("X-Content-Type-Options", "nosniff")
	if r.Method == http.MethodGet && strings.HasPrefix(r.URL.Path, "/v1/") {
		w.Header().Set("Access-Control-Allow-Origin", "*") // other sites' scripts may read what everybody may
	}
	if s.NoPage != nil && wantsPage(r) {
		if _, pattern := s.mux.Handler(r); pattern == "" {
			s.call(s.NoPage, w, r)
			return
		}
	}
	s.mux.ServeHTTP(w, r)
}

// OpenAPI describes all routes (https://spec.openapis.org/oas/v3.1.1). It is generated from the Go types and their
// comments by
//
//	go test ./coordinator/httpapi -run OpenAPI -update
//
// and the same test fails if it is out of date.
//
//go:embed openapi.json
var OpenAPI []byte
