// Package requests serves the signed protocol: the exchanges of hosts, and the commands of accounts.
//
// It checks everything that can be checked before the log. Exchanges then go to the dispatcher, and all other requests
// become commands in the log, whose Apply checks them again. A follower verifies the signature and forwards the request
// to the leader. The limits on what an untrusted client can cost are in body.go, shedder.go, queues.go and slow.go.
package requests

import (
	"context"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/coordinator/archive"
	"github.com/sheafgrid/sheaf/coordinator/consensus"
	"github.com/sheafgrid/sheaf/coordinator/dispatch"
	"github.com/sheafgrid/sheaf/coordinator/forward"
	"github.com/sheafgrid/sheaf/coordinator/private"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/coordinator/views"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/wire"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Node is the replicated state machine.
type Node interface {
	forward.Node
	View(fn func(*state.State))
	Propose(ctx context.Context, c state.Command) (state.Result, error)
	Now() task.Millis
}

// Members changes the set of coordinators, on the leader.
type Members interface {
	CheckRemoval(ctx context.Context, node task.NodeID) error // fails if the cluster needs the member
	Changed()                                                 // tells the leader that a removal was logged
	CheckTransfer(ctx context.Context, to task.NodeID) error  // fails if the member cannot lead
	Transfer(to task.NodeID) error                            // hands leadership over, to any member if to is ""
}

// Store holds the public blobs.
type Store = private.Store

// Config holds the dependencies of a Server.
type Config struct {
	Cluster  task.ClusterID
	Node     Node
	Dispatch *dispatch.Dispatcher
	Members  Members
	Public   Store
	Private  *private.Files
	Archive  *archive.Archive
	Views    *views.Reader
	Upload   func(ctx context.Context, from *http.Request, by task.Key, private bool, digest task.Digest, size int64, r io.Reader) error // stores a blob within an account's quota; may be set after New
	LogKey   func() (string, error)
	Checks   Checks // may be set after New, but before the first request
	Forward  *forward.Forwarder
	Patience time.Duration // how long exchanges may wait before new ones are rejected
	Inspect  Inspect       // nil means InspectHere
	Refusal  answer.Refuser
	Answered func(since time.Time, r *protocol.ExchangeReply) // if set, called for every exchange; r is nil if it was rejected
	Lifetime context.Context                                  // ends the checks that have outlived their requests
	Logger   *slog.Logger
}

// Server answers signed requests. Gateways, which authenticate hosts by another system's protocol, use AtLeader and
// Exchange and are subject to the same limits.
type Server struct {
	Config
	verifier verifier
	shedder  *shedder
	underway pace.Underway
	programs *programs
	files    *queues // submissions whose inputs wait to be read
	slow     *slowChecks
	bodies   atomic.Int64 // bytes of requests in memory (countedBody)
	buffers  pool[[]byte] // for request bodies
	encoded  pool[[]byte] // for encoded replies
	replies  pool[protocol.ExchangeReply]
}

// New returns a Server.
func New(cfg Config) *Server {
	if cfg.Inspect == nil {
		cfg.Inspect = InspectHere
	}
	return &Server{Config: cfg, shedder: newShedder(cfg.Patience, time.Now, rand.Int64N), programs: newPrograms(), files: queuesForFiles(), slow: newSlowChecks()}
}

// ServeHTTP answers a signed request with a Reply, even if the request is rejected.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if err := s.serve(w, r); err != nil {
		refusal := s.Refusal(err)
		s.reply(w, refusal.Code.HTTPStatus(), &protocol.Reply{Error: refusal})
	}
}

func (s *Server) serve(w http.ResponseWriter, r *http.Request) error {
	body, release, err := s.ReadBody(w, r, protocol.MaxEnvelope)
	defer release()
	if err != nil {
		return err
	}
	e, err := protocol.ReadEnvelope(body, s.Cluster)
	if err != nil {
		return err
	}
	leave := func() {}
	if e.Purpose == protocol.PurposeExchange && s.Node.Serving() {
		if leave, err = s.shedder.enter(); err != nil {
			return err
		}
		defer leave()
	}
	if !s.verifier.verify(e.Signed()) {
		return e.BadSignature()
	}
	if !s.Node.Serving() {
		leave()
		return s.Forward.Signed(w, r, e.Purpose, body)
	}
	reply, err := s.carryOut(r, e)
	leave()
	if e.Purpose == protocol.PurposeExchange {
		s.recycle(body) // the dispatcher retains no part of it
	}
	if err == nil {
		s.reply(w, http.StatusOK, reply)
	}
	return err
}

// AtLeader reads a request body of at most limit bytes, and calls serve if this node leads. Otherwise it forwards the
// request. After an error nothing has been written. serve must not retain the body.
func (s *Server) AtLeader(w http.ResponseWriter, r *http.Request, limit int64, serve func(body []byte)) error {
	body, release, err := s.ReadBody(w, r, limit)
	defer release()
	if err != nil {
		return err
	}
	leads, err := s.Forward.Relay(w, r, body)
	if leads {
		serve(body)
		s.recycle(body)
	}
	return err
}

// Exchange carries out an exchange on the leader, for a host that the caller has authenticated. The envelope needs no
// signature.
func (s *Server) Exchange(r *http.Request, e *protocol.Envelope) (*protocol.ExchangeReply, error) {
	leave, err := s.shedder.enter()
	if err != nil {
		return nil, err
	}
	defer leave()
	reply, err := s.carryOut(r, e)
	if err != nil {
		return nil, s.Refusal(err)
	}
	return reply.Exchange, nil
}

// OnBehalf carries out a request on the leader, for an account that the caller has authenticated.
func (s *Server) OnBehalf(r *http.Request, account task.Key, purpose protocol.Purpose, payload any) (*protocol.Done, error) {
	e := &protocol.Envelope{Cluster: s.Cluster, Key: account, Session: task.SessionID(rand.Uint64()), Opened: s.Node.Now(), Number: 1, Purpose: purpose, Payload: wire.Marshal(payload)}
	reply, err := s.carryOut(r, e)
	if err != nil {
		return nil, err
	}
	return reply.Done, nil
}

// errConfirmLater keeps clients and referees running, with their results, until a restore is confirmed.
var errConfirmLater = answer.Later(5000, "%v", views.ErrUnconfirmed)

// NotAdmitted returns the refusal for an account, or a host, that may not use the cluster.
func NotAdmitted(v *state.State, key task.Key) error {
	switch c := v.Cluster(); {
	case c.Unconfirmed && c.IsReferee(key):
		return errConfirmLater
	case c.Unconfirmed:
		return views.ErrUnconfirmed
	}
	return protocol.Refuse(protocol.CodeNotAllowed, "this cluster is for members only, and this account is not one, or no longer; ask its operator for an invitation, and use that link as the cluster's address")
}

// admit returns a refusal unless the sender may use the cluster, or is asking for something that has its own check.
func (s *Server) admit(e *protocol.Envelope) (err error) {
	s.Node.View(func(v *state.State) {
		switch p := e.Purpose; {
		case v.Cluster().Unconfirmed && (p == protocol.PurposeExchange || p == protocol.PurposeEnrol):
			err = errConfirmLater
		case p != protocol.PurposeEnrol && p != protocol.PurposeJoin && p != protocol.PurposeReplaceOperator && !v.Registry.Admits(e.Key):
			err = NotAdmitted(v, e.Key)
		}
	})
	return err
}

// carryOut executes an authenticated request on the leader.
func (s *Server) carryOut(r *http.Request, e *protocol.Envelope) (reply *protocol.Reply, err error) {
	defer s.underway.Begin()()
	reply = &protocol.Reply{}
	switch err = s.admit(e); {
	case err != nil:
	case e.Purpose == protocol.PurposeExchange:
		x, began := s.replies.get(), time.Now()
		err = s.Dispatch.Exchange(r.Context(), e, x)
		if err == nil {
			reply.Exchange = x
		}
		if s.Answered != nil {
			s.Answered(began, reply.Exchange)
		}
	default:
		reply.Done, err = s.execute(r, e)
	}
	if !logged(reply, err) && s.Node.Verify(r.Context()) != nil {
		return nil, consensus.ErrNotLeader // the reply is based on state that may be outdated
	}
	return reply, err
}

// Finish waits for the requests that are being carried out now.
func (s *Server) Finish(ctx context.Context) error { return s.underway.Wait(ctx) }

// logged reports whether a reply is backed by a log entry, or only asks the client to retry.
func logged(reply *protocol.Reply, err error) bool {
	if err != nil {
		return protocol.AsError(err).Temporary()
	}
	return reply.Done != nil || len(reply.Exchange.Acks)+len(reply.Exchange.Attempts) > 0
}

const maxEncoded = 64 << 10 // the largest buffer that is kept for encoding later replies

// reply sends a Reply. Its memory may be reused before the client has received it.
func (s *Server) reply(w http.ResponseWriter, status int, reply *protocol.Reply) {
	buffer := s.encoded.get()
	*buffer = reply.Append((*buffer)[:0])
	if reply.Exchange != nil {
		s.replies.Put(reply.Exchange)
	}
	answer.SendFrame(w, status, *buffer)
	if cap(*buffer) <= maxEncoded {
		s.encoded.Put(buffer)
	}
}

// pool is a sync.Pool of *T.
type pool[T any] struct{ sync.Pool }

func (p *pool[T]) get() *T {
	if v, ok := p.Get().(*T); ok {
		return v
	}
	return new(T)
}
