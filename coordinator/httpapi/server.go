// Package httpapi is the coordinator's face to clients, publishers and browsers: signed requests, blobs, the public
// JSON, and the pages.
//
// It verifies what can be checked before the log, and hands it on: exchanges to the dispatcher, everything else as a
// command to the log, whose Apply checks again. A node that does not lead verifies the same and forwards once to the
// leader. Limits on what a stranger can make it do stand in body.go, requests.go, upload.go, lanes.go and rations.go.
package httpapi

import (
	"context"
	_ "embed"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/consensus"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/download"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/web"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/storage/partial"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/sheaves"
)

type Node interface {
	View(fn func(*state.State))
	Changed() <-chan struct{} // closed when the state has changed after the call
	Propose(ctx context.Context, c state.Command) (state.Result, error)
	Now() task.Millis
	Serving() bool
	Verify(ctx context.Context) error // nil: it led at some moment of the call
	Leader() task.NodeID
	Status() consensus.Status
	Digest() (index uint64, digest task.Digest)
	Freeze() (index uint64, frozen *state.Frozen)
}

// Dispatcher gives tasks to hosts, on the leader, and knows those that call.
type Dispatcher interface {
	// Exchange carries out an exchange. It fills in the reply, in the room that its lists have. When it has returned,
	// with an error or without, it uses neither the reply nor the request's bytes. from is the network that the host
	// calls from; the zero value says nothing.
	Exchange(ctx context.Context, from netip.Prefix, e *protocol.Envelope, r *protocol.ExchangeReply) error
	Ask(host task.HostID, s protocol.State, most int64) error // has a host asked for a state, of at most so many bytes
	Asked(s protocol.State) (host task.HostID, most int64)    // who was asked for a state, and its most bytes; 0: nobody
	Silent(host task.HostID) (since task.Millis, silent bool) // whether it has not called for long; since 0: not known
	Aside() bool                                              // machines are there, and none of them computes
}

type Archive interface {
	Chunk(ctx context.Context, stage task.StageID, chunk uint64) (*sheaves.Sheaf, error)
	Task(ctx context.Context, stage task.StageID, i uint64) (*sheaves.Task, error)
	Provisional(ctx context.Context, stage task.StageID, from, to uint64) (*sheaves.Sheaf, error)
	// OpenOutput opens the list of outputs of a decided task, or an output.
	OpenOutput(ctx context.Context, stage task.StageID, i uint64, digest task.Digest) (storage.Blob, error)
	// ReadOutput returns the bytes of one, limit at most.
	ReadOutput(ctx context.Context, stage task.StageID, i uint64, digest task.Digest, limit int64) ([]byte, error)
}

type Log interface {
	Checkpoint() ([]byte, error)                           // its signed size and root
	Key() (string, error)                                  // the public key of its signatures
	Tile(ctx context.Context, path string) ([]byte, error) // what stands at a path below "tile/", and never changes
	// Bundle are the entries of a bundle, or those that will be in it as far as they are there.
	Bundle(ctx context.Context, number uint64) (entries [][]byte, err error)
}

// Members is what an operator can see and do of the coordinators, on the leader.
type Members interface {
	Members(ctx context.Context) (protocol.MembersView, error)
	Seen() []web.Member // every coordinator as this one knows it, without asking now
	Behind() bool       // this node lacks more than the last moments
	NotYet() error      // why this node has nothing to show yet; nil: it has

	NoteBackup(index uint64) error                 // one up to an entry of the log is whole
	LastBackup() (at time.Time, age time.Duration) // zero: none is known

	JoinToken(life time.Duration) (protocol.JoinTokenView, error) // lets one more coordinator join
	CheckRemoval(ctx context.Context, node task.NodeID) error     // refuses if the cluster needs the member
	Changed()                                                     // the leader is to look at a removal that was logged
	RaiseVersion(ctx context.Context) error                       // if all members know a newer one
	CheckTransfer(ctx context.Context, to task.NodeID) error      // refuses whom cannot lead
	Transfer(to task.NodeID) error                                // hands the leadership on, "" to any; on an error this node goes on leading
}

// Store keeps blobs of one area on a majority of nodes.
type Store interface {
	Put(ctx context.Context, digest task.Digest, size int64, r io.Reader) error
	Open(ctx context.Context, digest task.Digest) (storage.Blob, error)
	ReadAll(ctx context.Context, digest task.Digest, limit int64) ([]byte, error)
	// Keep makes a majority keep blobs until an entry that refers to them is logged.
	Keep(ctx context.Context, digests ...task.Digest) error
}

// BOINC is the gateway for BOINC clients.
type BOINC interface {
	Enabled() bool
	ApplicationList() string // "": there is none
	// CheckApplication returns the programs of a list, or why it cannot replace the current list.
	CheckApplication(ctx context.Context, p *protocol.BOINCApplication) ([]task.Digest, error)
}

// SetBOINC names the gateway, which is built on this server. It must be called before the first request.
func (s *Server) SetBOINC(b BOINC) { s.boinc = b }

// Inspect says how many pages of memory a module begins with, or why volunteers could not run it.
type Inspect func(ctx context.Context, module []byte, meter uint16, memory uint64) (pages uint32, err error)

type Config struct {
	Name     task.NodeID
	Cluster  task.ClusterID // as the node knows it from its own files, before its state has caught up
	Node     Node
	Dispatch Dispatcher
	Archive  Archive
	Log      Log
	Members  Members
	Public   Store
	Outputs  Store
	Partial  *partial.Store                                // beginnings of large uploads; nil: none are kept
	Room     func(bytes int64) (release func(), err error) // sets space aside for them; nil: there is enough
	Spare    func() (int64, error)                         // how many more bytes blobs may take; nil: strangers may upload without end
	Forward  *http.Client                                  // reaches the other coordinators by their names (peers.URL)
	Pages    *web.Pages
	Shared   []netip.Prefix                                   // networks of which it says nothing that two hosts are in the same
	Patience time.Duration                                    // how long exchanges may wait before further ones are sent away
	Ready    func() error                                     // why clients should rather ask another node
	Inspect  Inspect                                          // nil: in this process
	Refused  func(protocol.Code)                              // is told of every refusal
	Answered func(since time.Time, r *protocol.ExchangeReply) // is told of every exchange; nil: it was refused
	Logger   *slog.Logger

	Holds func(context.Context, task.Digest) (bool, error) // whether a public blob is here, without fetching it

	SeesDetails func(*http.Request) bool // whether a reader of /health is the operator

	Downloads   *download.Offer    // what /give offers; nil: nothing
	Fingerprint task.Digest        // of the cluster's authority; zero if this node speaks plain HTTP
	ServerPin   func() task.Digest // fingerprint of the key in this node's certificate; zero if it needs none

	DirectPublic, DirectOutputs Direct // where clients may send and read blobs by themselves; nil: nowhere
}

type Server struct {
	cfg      Config
	mux      routes
	boinc    BOINC
	verifier verifier
	shedder  *shedder
	passing  map[bool]chan struct{} // exchanges, and other requests: holds one for each that is passed on to the leader
	reading  lanes                  // of submissions whose files are to be read
	backups  chan struct{}          // holds one for each snapshot that is being sent
	programs *programs              // that were checked
	uploads  *uploads               // of attempts
	rations  *rations               // of strangers' uploads
	decoders decoders               // of compressed uploads
	bodies   atomic.Int64           // bytes of requests in memory (countedBody)
	read     sync.Pool              // of *[]byte: what exchanges were read into
	replies  sync.Pool              // of *protocol.ExchangeReply: carryOut takes one, reply gives it back
	encoded  sync.Pool              // of *[]byte: what replies were encoded in
	latest   recent[protocol.OverviewView]
	first    recent[web.Overview] // jobs and projects on the first page
	people   recent[volunteers]   // and their machines
	counted  recent[*census]      // machines, for jobs that wait for some
	feed     *feed                // of who watches
	erring   recent[[]protocol.HostView]
	days     days
	hours    hours
	tables   *tables

	brokenUploads pace.Seldom  // strangers could fill the log
	stalledAt     atomic.Value // the channel from Node.Changed that stayed open for a whole followerLag
}

func New(cfg Config) *Server {
	if cfg.Inspect == nil {
		cfg.Inspect = InspectHere
	}
	s := &Server{
		cfg: cfg, shedder: newShedder(cfg.Patience, time.Now, rand.Int64N),
		passing: map[bool]chan struct{}{true: make(chan struct{}, maxPassing), false: make(chan struct{}, maxPassing)},
		backups: make(chan struct{}, maxSnapshots), reading: lanesForFiles(), rations: newRations(cfg.Spare, time.Now),
		decoders: newDecoders(), programs: newPrograms(), uploads: newUploads(), tables: newTables(),
	}
	s.brokenUploads.Pause = 10 * time.Second
	s.feed = newFeed(s.event)
	s.mount()
	s.pages()
	return s
}

// mount serves what programs ask for. Readings come from the leader where one node could be wrong.
func (s *Server) mount() {
	const job, level = protocol.PathJobs + "/{job}", protocol.PathJobs + "/{job}/levels/{level}"
	for path, read := range map[string]reading{
		protocol.PathJobs:             s.jobs,
		job:                           s.job,
		job + "/errata":               s.errata,
		level + "/results":            s.pageOf(s.results),
		level + "/attempts":           s.pageOf(s.attempts),
		level + "/sheaves":            s.pageOf(s.sheaves),
		protocol.PathHosts:            s.hosts,
		protocol.PathHosts + "/{key}": s.host,
		protocol.PathProjects:         ofState(s, view.projectViews),
		protocol.PathPython:           ofState(s, func(v view) protocol.PythonView { return protocol.PythonView{Program: v.Python()} }),
		protocol.PathPeople:           func(*http.Request) (any, error) { return s.volunteers().PeopleView, nil },
		protocol.PathMirrors:          ofState(s, func(v view) []protocol.Mirror { return append([]protocol.Mirror{}, v.Cluster().Mirrors...) }),
		protocol.PathConcentration:    ofState(s, func(v view) protocol.AnnouncedConcentration { return v.Cluster().Spread }),
		protocol.PathPolicy:           ofState(s, view.policy),
		protocol.PathShares:           ofState(s, view.shares),
		protocol.PathDays:             func(r *http.Request) (any, error) { return s.pastDays(r.Context()) },
		protocol.PathWaits:            func(*http.Request) (any, error) { return s.waits(), nil },
		protocol.PathQuote + "{project}/{credit}/{memory}/{meter}": s.quote,
		protocol.PathPrograms + "{project}/{digest}":               s.programView,

		protocol.PathDisputes + "{attempt}":                              s.dispute,
		protocol.PathOperatorJobs + "{job}/levels/{level}/tasks/{index}": s.ofOperator(protocol.RoleModerator, s.taskView),
		protocol.PathMembers:                                             s.ofOperator(protocol.RoleReadOnly, func(r *http.Request) (any, error) { return s.cfg.Members.Members(r.Context()) }),
		protocol.PathJoinToken + "{seconds}":                             s.ofOperator(protocol.RoleAdmin, s.joinToken),

		protocol.PathOperators:  ofState(s, func(v view) []protocol.Operator { return v.Cluster().AllOperators() }),
		protocol.PathPublishers: s.ofOperator(protocol.RoleReadOnly, ofState(s, view.publishers)),
		protocol.PathBans:       s.ofOperator(protocol.RoleReadOnly, s.bans),
		protocol.PathUsage:      s.ofOperator(protocol.RoleReadOnly, s.usage),
		protocol.PathKept:       s.kept,
		protocol.PathNamed:      s.ofOperator(protocol.RoleReadOnly, s.named),
		protocol.PathAccounts:   s.ofOperator(protocol.RoleReadOnly, s.accountsPage),
		protocol.PathMachines:   s.ofOperator(protocol.RoleReadOnly, s.machinesPage),
		protocol.PathBOINC: func(*http.Request) (any, error) {
			return protocol.BOINCApplication{List: s.boinc.ApplicationList()}, nil
		},
	} {
		s.fresh("GET "+path, s.json(read))
	}
	s.fresh("GET "+job+"/spec", s.try(s.serveSpec))
	s.fresh("GET "+level+"/tasks/{index}/files/{file}", s.try(s.serveOutput))
	s.fresh("GET "+protocol.PathSnapshot, s.try(s.serveSnapshot))
	s.fresh("GET "+protocol.PathStates+"{attempt}/{digest}", s.try(s.serveState))
	s.fresh("GET "+protocol.PathLog+"checkpoint", s.text(func(*http.Request) ([]byte, error) { return s.cfg.Log.Checkpoint() }))
	s.fresh("GET "+protocol.PathLog+"keys/{epoch}", s.text(s.keyEntry))

	s.mux.HandleFunc("POST "+protocol.PathRequests, s.serveRequest)
	s.mux.HandleFunc("GET "+protocol.PathCluster, s.serveCluster)
	s.mux.HandleFunc("GET "+protocol.PathOverview, s.known(s.json(func(*http.Request) (any, error) { return s.overview(), nil })))
	s.mux.HandleFunc("GET "+job+"/table.csv", s.known(s.try(s.serveCSV)))
	s.mux.HandleFunc("GET "+job+"/plot.svg", s.known(s.try(s.servePlot)))
	s.mux.Handle("GET "+protocol.PathLive, s.feed)
	s.mux.HandleFunc("GET "+protocol.PathNode, s.json(func(*http.Request) (any, error) { return s.cfg.Node.Status().NodeView, nil }))
	s.mux.HandleFunc("GET "+protocol.PathDigest, s.json(func(*http.Request) (any, error) {
		index, digest := s.cfg.Node.Digest()
		return protocol.DigestView{Node: s.cfg.Name, Index: index, Digest: digest}, nil
	}))
	s.mux.HandleFunc("GET "+protocol.PathBlobs+"{digest}", s.try(s.serveBlob))
	s.mux.HandleFunc("GET "+protocol.PartPattern, s.try(s.servePart()))
	s.mux.HandleFunc("GET "+protocol.PathBlobs+"{digest}/held", s.json(s.held))
	s.mux.HandleFunc("PUT "+protocol.PathBlobs+"{digest}", s.try(s.servePutBlob))
	s.mux.HandleFunc("PUT "+protocol.PathOutputs+"{attempt}/{digest}", s.try(s.servePutOutput))
	s.mux.HandleFunc("GET "+protocol.PathOperatorBlobs+"{area}/{digest}", s.try(s.serveOperatorBlob))
	s.mux.HandleFunc("POST "+protocol.PathOperatorBlobs+"{area}/batch/{sum}", s.try(s.serveOperatorBatch))
	s.mux.HandleFunc("POST "+protocol.PathBackups+"{entry}", s.try(s.serveBackupMade))
	s.mux.HandleFunc("GET "+protocol.PathLog+"key", s.known(s.text(func(*http.Request) ([]byte, error) {
		key, err := s.cfg.Log.Key()
		return []byte(key + "\n"), err
	})))
	s.mux.HandleFunc("GET "+protocol.PathLog+"tile/{path...}", s.try(s.serveTile))
	s.mux.HandleFunc("GET "+protocol.PathOpenAPI, func(w http.ResponseWriter, r *http.Request) { s.sendJSON(w, r, openAPI) })
	s.mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "ok\n") })
	s.mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) { // for load balancers
		if err := s.cfg.Ready(); err != nil {
			http.Error(w, "not ready: "+err.Error(), http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintln(w, "ready")
	})
}

// openAPI describes this server for programs (https://spec.openapis.org/oas/v3.1.1). It is made of the Go types and
// their comments by
//
//	go test ./coordinator/httpapi -run OpenAPI -update
//
// and the same test fails where it says anything else than they do.
//
//go:embed openapi.json
var openAPI []byte

// routes is a mux that remembers its patterns, for a test of the document.
type routes struct {
	http.ServeMux
	patterns []string
}

func (m *routes) Handle(pattern string, h http.Handler) {
	m.patterns = append(m.patterns, pattern)
	m.ServeMux.Handle(pattern, h)
}

func (m *routes) HandleFunc(pattern string, h func(http.ResponseWriter, *http.Request)) {
	m.Handle(pattern, http.HandlerFunc(h))
}

func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("X-Content-Type-Options", "nosniff")
	if r.Method == http.MethodGet && strings.HasPrefix(r.URL.Path, "/v1/") {
		w.Header().Set("Access-Control-Allow-Origin", "*") // other sites' scripts may read what everybody may
	}
	if !s.admitTab(w, r) {
		s.mux.ServeHTTP(w, r)
	}
}
