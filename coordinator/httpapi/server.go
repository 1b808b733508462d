// Package httpapi routes the HTTP requests of a coordinator's clients, and serves the API for reading: JSON, blobs, the
// public log and backups. Its handlers parse a request, authenticate the reader, and encode what package views returns.
//
// Signed requests go to package requests, uploads to package uploads, and pages to package site. routes.go lists every
// route of the API, and says which ones the leader must answer.
package httpapi

import (
	"context"
	_ "embed"
	"log/slog"
	"net/http"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/coordinator/archive"
	"github.com/sheafgrid/sheaf/coordinator/consensus"
	"github.com/sheafgrid/sheaf/coordinator/dispatch"
	"github.com/sheafgrid/sheaf/coordinator/forward"
	"github.com/sheafgrid/sheaf/coordinator/ledgerlog"
	"github.com/sheafgrid/sheaf/coordinator/members"
	"github.com/sheafgrid/sheaf/coordinator/requests"
	"github.com/sheafgrid/sheaf/coordinator/uploads"
	"github.com/sheafgrid/sheaf/coordinator/views"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Store reads the blobs of one area.
type Store = archive.Blobs

// Config holds the dependencies of a Server.
type Config struct {
	Node            *consensus.Node
	Dispatch        *dispatch.Dispatcher
	Log             *ledgerlog.Log
	Members         *members.Members
	Public, Outputs Store
	DirectPublic    uploads.Direct                        // lets clients download public blobs from a bucket; may be nil
	BOINC           interface{ ApplicationList() string } // may be set after New, but before the first request

	Views    *views.Reader
	Forward  *forward.Forwarder
	Requests *requests.Server
	Uploads  *uploads.Server
	Site     answer.Routes

	Holds   func(context.Context, task.Digest) (bool, error) // reports whether a public blob is here, without fetching it
	Refusal answer.Refuser
	Logger  *slog.Logger
}

// Server is the http.Handler for clients, publishers and browsers.
type Server struct {
	Config
	mux     http.ServeMux
	backups chan struct{} // semaphore for snapshots that are being sent
	feed    *feed
}

// New returns a Server. Its live feed works only while Run is running.
func New(cfg Config) *Server {
	s := &Server{Config: cfg, backups: make(chan struct{}, maxSnapshots)}
	s.feed = newFeed(s.event)
	for pattern, serve := range s.routes() {
		s.mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			if err := serve(w, r); err != nil {
				s.fail(w, err)
			}
		})
	}
	return s
}

// Run updates the live feed until ctx ends.
func (s *Server) Run(ctx context.Context) error { return s.feed.run(ctx) }

func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("X-Content-Type-Options", "nosniff")
	if r.Method == http.MethodGet && strings.HasPrefix(r.URL.Path, "/v1/") {
		w.Header().Set("Access-Control-Allow-Origin", "*") // other sites' scripts may read what everybody may
	}
	if !s.admitTab(w, r) {
		s.mux.ServeHTTP(w, r)
	}
}

// tabHeaders are those that a client sends or reads, beyond what browsers always allow.
var tabHeaders = strings.Join([]string{
	"Content-Type", "Content-Range", "Range", protocol.HeaderKey, protocol.HeaderSignature, protocol.HeaderTime, protocol.HeaderSize,
	protocol.HeaderOffset, protocol.HeaderDirect, protocol.HeaderAlive,
}, ", ")

// admitTab adds CORS headers for a tab that another coordinator served, so that the tab keeps working if that coordinator
// fails. Pages of other sites can only read. It reports whether it has answered a preflight request.
func (s *Server) admitTab(w http.ResponseWriter, r *http.Request) (answered bool) {
	from := r.Header.Get("Origin")
	if from == "" || !strings.HasPrefix(r.URL.Path, "/v1/") || !slices.Contains(s.Views.Origins(), from) {
		return false
	}
	h := w.Header()
	h.Set("Access-Control-Expose-Headers", tabHeaders)
	if r.Method != http.MethodGet {
		h.Set("Access-Control-Allow-Origin", from)
	}
	if r.Method != http.MethodOptions {
		return false
	}
	h.Set("Access-Control-Allow-Methods", "GET, POST, PUT")
	h.Set("Access-Control-Allow-Headers", tabHeaders)
	h.Set("Access-Control-Max-Age", "600")
	w.WriteHeader(http.StatusNoContent)
	return true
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
