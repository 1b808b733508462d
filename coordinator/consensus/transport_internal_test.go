package consensus

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/sheafgrid/sheaf/task"
)

// pipePort is a Port in memory, with one peer.
type pipePort struct {
	net.Listener // nil: raft calls only Accept and Close
	in, out      chan net.Conn
	closed       chan struct{}
}

func (p *pipePort) Raft() net.Listener { return p }
func (p *pipePort) Close() error       { close(p.closed); return nil }

func (p *pipePort) Accept() (net.Conn, error) {
	select {
	case conn := <-p.in:
		return conn, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (p *pipePort) DialRaft(context.Context, task.NodeID, string) (net.Conn, error) {
	near, far := net.Pipe()
	p.out <- far
	return near, nil
}

const followerAddress = "follower@127.0.0.1:1"

// connectedTransports returns two of raft's network transports that reach each other.
func connectedTransports(t *testing.T) (leader, follower *raft.NetworkTransport) {
	open := func(in, out chan net.Conn) *raft.NetworkTransport {
		stream, err := NewStream("node", "127.0.0.1:1", &pipePort{in: in, out: out, closed: make(chan struct{})})
		if err != nil {
			t.Fatal(err)
		}
		transport := NewTransport(stream, slog.New(slog.DiscardHandler))
		t.Cleanup(func() { _ = transport.Close() })
		return transport
	}
	a, b := make(chan net.Conn), make(chan net.Conn)
	return open(a, b), open(b, a)
}

// Raft stops reading a pipeline's answers after a failed one, and may still send more requests. That must not block.
func TestPipelineDoesNotDeadlockAfterAFailure(t *testing.T) {
	for name, failure := range map[string]raft.RPCResponse{
		"rejected":   {Response: &raft.AppendEntriesResponse{Term: 1}},
		"newer term": {Response: &raft.AppendEntriesResponse{Term: 2, Success: true}},
		"error":      {Response: &raft.AppendEntriesResponse{}, Error: errors.New("disk full")},
	} {
		t.Run(name, func(t *testing.T) {
			if senderBlocks(t, failure, func(n *raft.NetworkTransport) raft.Transport { return network{n} }) {
				t.Error("the sender is blocked forever")
			}
			if !senderBlocks(t, failure, func(n *raft.NetworkTransport) raft.Transport { return n }) {
				t.Error("raft's own pipeline no longer deadlocks; remove the workaround")
			}
		})
	}
}

// senderBlocks uses a pipeline as raft does, with a follower that accepts two requests and fails the others.
func senderBlocks(t *testing.T, failure raft.RPCResponse, wrap func(*raft.NetworkTransport) raft.Transport) (blocks bool) {
	synctest.Test(t, func(t *testing.T) {
		leader, follower := connectedTransports(t)
		go func() {
			for n := 0; ; n++ {
				select {
				case rpc := <-follower.Consumer():
					if n < 2 {
						rpc.Respond(&raft.AppendEntriesResponse{Term: 1, Success: true}, nil)
					} else {
						rpc.RespChan <- failure
					}
				case <-t.Context().Done():
					return
				}
			}
		}()
		p, err := wrap(leader).AppendEntriesPipeline("follower", followerAddress)
		if err != nil {
			t.Fatal(err)
		}
		defer p.Close()
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			for err := error(nil); err == nil; {
				_, err = p.AppendEntries(&raft.AppendEntriesRequest{Term: 1, PrevLogEntry: 1}, &raft.AppendEntriesResponse{})
			}
		}()
		for i := range 3 {
			r := (<-p.Consumer()).Response()
			if ok := r.Success && r.Term == 1; ok != (i < 2) {
				t.Errorf("answer %d is %+v", i, r)
			}
		}
		select {
		case <-ended:
		case <-time.After(time.Hour):
			blocks = true
		}
	})
	return blocks
}

// The timeout for a snapshot grows with its size, and its receiver has none at all.
func TestClosingTheTransportEndsASnapshotTransfer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader, follower := connectedTransports(t)
		began := time.Now()
		sent := make(chan error)
		go func() {
			request := &raft.InstallSnapshotRequest{Size: 1 << 30} // most of which never comes
			sent <- leader.InstallSnapshot("follower", followerAddress, request, &raft.InstallSnapshotResponse{}, strings.NewReader("state"))
		}()
		rpc := <-follower.Consumer()
		if err := leader.Close(); err != nil {
			t.Fatal(err)
		}
		received, _ := io.Copy(io.Discard, rpc.Reader)
		if err := <-sent; err == nil || time.Since(began) > 0 {
			t.Errorf("the transfer ended after %s and %d bytes with %v, want an error at once", time.Since(began), received, err)
		}
	})
}
