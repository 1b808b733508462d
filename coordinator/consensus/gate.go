package consensus

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// floor is the most that a node can have promised and forgotten: a vote in any term up to one, and a log up to a
// position. The zero value is that of a node that has forgotten nothing.
type floor struct {
	term uint64
	last Position
}

// errHeld is what raft is told of a message that the gate does not let through.
var errHeld = errors.New("the node is rejecting requests because its data may not match the cluster's; see sheaf operator health")

// gate is a transport that has a node keep promises which it may have forgotten (rollback.go). Until it has a floor,
// the node neither votes, nor stands, nor acknowledges anything.
type gate struct {
	Transport
	history   *history
	screen    func(request any) bool // has the last word on incoming requests
	amend     func(request any) any  // returns what raft sees of an incoming request
	elections elections
	in        chan raft.RPC
	heartbeat chan raft.RPC // already answered, and waiting for raft (heartbeat.go)
	asked     chan struct{} // closed when the others were asked once; so long messages wait, and are not refused
	floor     atomic.Pointer[floor]
	doubts    atomic.Bool // the node may have forgotten something, and has not made up for it yet
}

func newGate(inner Transport, h *history, screen func(any) bool) *gate {
	return &gate{Transport: inner, history: h, screen: screen, in: make(chan raft.RPC), heartbeat: make(chan raft.RPC, 1), asked: make(chan struct{})}
}

// allows reports whether a request, to this node or from it, is one that it could have agreed to with all that it ever
// knew. Pre-votes bind nobody, and are how a candidate learns of later terms.
func (g *gate) allows(request any) bool {
	f := g.floor.Load()
	if f == nil || g.history.Load().Kept > 0 {
		return false
	}
	switch r := request.(type) {
	case *raft.RequestPreVoteRequest:
		return !Position{r.LastLogTerm, r.LastLogIndex}.before(f.last)
	case *raft.RequestVoteRequest:
		return r.Term > f.term && !Position{r.LastLogTerm, r.LastLogIndex}.before(f.last)
	case *raft.AppendEntriesRequest:
		return r.Term >= f.term
	case *raft.InstallSnapshotRequest:
		return r.Term >= f.term
	}
	return true
}

// admits answers a request that is not allowed.
func (g *gate) admits(rpc raft.RPC) bool {
	<-g.asked
	if r, ok := rpc.Command.(*raft.RequestVoteRequest); ok {
		g.elections.note(r)
	}
	if g.allows(rpc.Command) {
		return true
	}
	switch r := rpc.Command.(type) {
	case *raft.RequestPreVoteRequest:
		rpc.Respond(&raft.RequestPreVoteResponse{Term: r.Term}, nil)
	case *raft.RequestVoteRequest:
		rpc.Respond(&raft.RequestVoteResponse{Term: r.Term}, nil)
	default:
		refuse(rpc, errHeld)
	}
	return false
}

// run passes requests on to raft until ctx ends.
func (g *gate) run(ctx context.Context) error {
	for from := g.Transport.Consumer(); ; {
		var rpc raft.RPC
		select {
		case <-ctx.Done():
			return ctx.Err()
		case rpc = <-g.heartbeat:
		case rpc = <-from:
		}
		if !g.admits(rpc) {
			continue
		}
		if !g.screen(rpc.Command) {
			refuse(rpc, errHeld)
			continue
		}
		rpc.Command = g.amend(rpc.Command)
		select {
		case <-ctx.Done():
			refuse(rpc, raft.ErrRaftShutdown)
		case g.in <- rpc:
		}
	}
}

// Consumer has the requests that are allowed.
func (g *gate) Consumer() <-chan raft.RPC { return g.in }

// RequestPreVote asks only for what this node would grant.
func (g *gate) RequestPreVote(id raft.ServerID, to raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	if !g.allows(args) {
		return errHeld
	}
	return g.Transport.RequestPreVote(id, to, args, resp)
}

// RequestVote asks only for what this node would grant: a candidate has voted for itself.
func (g *gate) RequestVote(id raft.ServerID, to raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	if !g.allows(args) {
		return errHeld
	}
	g.elections.note(args)
	request := *args
	*spareField(&request) = g.history.encode()
	return g.Transport.RequestVote(id, to, &request, resp)
}

// Close ends the transport below, if it can be ended.
func (g *gate) Close() error {
	if c, ok := g.Transport.(raft.WithClose); ok {
		return c.Close()
	}
	return nil
}

// refuse answers with an error. Raft's transport in memory panics where a pipeline's answer has no body.
func refuse(rpc raft.RPC, why error) {
	var body any
	if _, appends := rpc.Command.(*raft.AppendEntriesRequest); appends {
		body = &raft.AppendEntriesResponse{}
	}
	rpc.Respond(body, why)
}
