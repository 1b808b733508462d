package consensus

import "github.com/hashicorp/raft"

// SetHeartbeatHandler discards raft's fast path for heartbeats; answerHeartbeats takes its place.
//
// In hashicorp/raft 1.8.0, the fast path changes the node's term from the transport's goroutine, while the main loop
// may still be acting as leader. A deposed leader then writes an entry with its successor's term. That entry is never
// seen as a conflict, so it gets applied, and the replicas diverge (https://github.com/hashicorp/raft/issues/695).
func (g *gate) SetHeartbeatHandler(func(raft.RPC)) {}

// answerHeartbeats answers heartbeats without waiting for raft's main loop, so that a follower's slow disk does not
// cost the leader its lease. The answer only confirms that this node has not moved on to a later term. The main loop
// gets a copy of the heartbeat, and makes all changes of term and role itself.
func (g *gate) answerHeartbeats(currentTerm func() uint64) {
	g.Transport.SetHeartbeatHandler(func(rpc raft.RPC) {
		if !g.admits(rpc) {
			return
		}
		request, term := rpc.Command.(*raft.AppendEntriesRequest), currentTerm()
		current := request.Term >= term
		if current {
			select {
			case g.heartbeat <- raft.RPC{Command: request, RespChan: make(chan raft.RPCResponse, 1)}:
			default: // an earlier heartbeat is still waiting
			}
		}
		header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}
		rpc.Respond(&raft.AppendEntriesResponse{RPCHeader: header, Term: term, Success: current}, nil)
	})
}
