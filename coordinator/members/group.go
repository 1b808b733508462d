package members

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/hmac"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/peers"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Group describes coordinators that are all configured alike, such as the pods of a StatefulSet. They share the cluster
// key, with which a new node makes its own join token. Nothing in their configuration can create a cluster: a node with
// an empty directory waits until it can join a peer, or until an operator calls Init.
type Group struct {
	peers []string // client URLs, pinned to the key if they are encrypted
	key   []byte   // the cluster key (peers.EncodeKey)
}

// NewGroup returns the group of the coordinators at one or more client URLs, which may include this node's.
func NewGroup(urls []string, keyFile string) (*Group, error) {
	key, err := readClusterKey(keyFile)
	if err != nil {
		return nil, fmt.Errorf("--cluster-key: %w", err)
	}
	g, pin := &Group{}, peers.FingerprintOf(key)
	for _, url := range urls {
		a, err := protocol.ParseAddress(url)
		if err != nil {
			return nil, fmt.Errorf("--peers: %w", err)
		}
		if a.Encrypted() && a.Pin.IsZero() {
			a.Pin = pin
		}
		g.peers = append(g.peers, a.String())
	}
	g.key, err = peers.EncodeKey(key)
	return g, err
}

// derive returns a value that only holders of the cluster key can compute. It depends on the cluster's current
// certificate authority, which changes in a restore, so the old nodes' tokens are useless afterwards.
func (g *Group) derive(purpose string, authority task.Digest) []byte {
	return keyedHash(g.key, "sheaf group 1 "+purpose+"\n", authority[:])
}

// GroupProof tells a new node of the group which authority to expect on the coordinators' port.
type GroupProof struct {
	Authority task.Digest `json:"authority"`
	MAC       task.Digest `json:"mac"`
}

func (g *Group) prove(authority task.Digest) GroupProof {
	return GroupProof{authority, task.Digest(g.derive("authority", authority))}
}

// groupProof returns this node's proof, or zero if the node is not in a group.
func (m *Members) groupProof() GroupProof {
	if m.cfg.Group == nil {
		return GroupProof{}
	}
	key, err := peers.DecodeKey(m.id.Authority)
	if err != nil {
		return GroupProof{} // such a node cannot open its ports either
	}
	return m.cfg.Group.prove(peers.FingerprintOf(key))
}

// token returns a join token for a node. Its number comes from the node's key, so a retry is not a second join.
func (g *Group) token(p GroupProof, node task.Digest, now time.Time) (string, error) {
	want := g.prove(p.Authority)
	if !hmac.Equal(p.MAC[:], want.MAC[:]) {
		return "", errors.New("that coordinator does not have this node's --cluster-key; start all coordinators with the same key")
	}
	t := joinToken{Expires: now.Add(time.Hour).Unix(), Number: binary.BigEndian.Uint64(node[:]) | 1, Authority: p.Authority}
	t = sealToken(g.derive("token", p.Authority), t)
	return t.String(), nil
}

// fromGroup reports whether a join token was made by a node of this node's group.
func (m *Members) fromGroup(token string) bool {
	t, err := parseToken(token)
	return err == nil && m.cfg.Group != nil && t.genuine(m.cfg.Group.derive("token", m.proof.Authority))
}

// predecessor returns the voter whose address a new node has, or "". checkLost still verifies that it is not running.
func (m *Members) predecessor(q joinRequest) task.NodeID {
	for _, p := range m.all() {
		if p.Raft == q.Raft && p.Node != q.Node && !p.Joining {
			return p.Node
		}
	}
	return ""
}

// dropLostJoiners frees a new node's address from nodes that were lost there while they were joining. No data depends on
// them. finishRemovals takes them out of Raft.
func (m *Members) dropLostJoiners(ctx context.Context, q joinRequest) error {
	for _, p := range m.all() {
		if !p.Joining || p.Raft != q.Raft || p.Node == q.Node || m.runsAt(ctx, p.Node, p.Raft, "") {
			continue
		}
		if err := m.markRemoved(ctx, p); err != nil {
			return err
		}
	}
	return nil
}

// awaitsVote keeps a new node of a group from being ready, so that its orchestrator does not stop a voter meanwhile.
func (m *Members) awaitsVote() error {
	if m.cfg.Group == nil {
		return nil
	}
	self := m.present(m.id.Node)
	if self == nil || self.Joining {
		return errors.New("this node is copying data from the other coordinators, and is not a voting member yet")
	}
	return nil
}

// enter gives a node with an empty directory its identity, waiting for as long as that takes. The node must not listen
// yet, so that a peer that answers is always a member of a cluster.
func (g *Group) enter(ctx context.Context, s *Start, key *ecdsa.PrivateKey) (Identity, error) {
	var reminded time.Time
	var answered error // from the last peer that was running
	for {
		operator, requested := initRequest(s.Dir)
		for _, url := range g.peers {
			id, running, err := g.joinAt(ctx, *s, url, key)
			if err == nil {
				return id, nil
			}
			if running {
				answered = fmt.Errorf("%s: %w", url, err)
			}
		}
		switch {
		case ctx.Err() != nil:
			return Identity{}, cmp.Or(answered, ctx.Err())
		case requested && answered == nil:
			id, err := NewCluster(s.Name, &Bootstrap{Operator: operator, Anyone: true}, key)
			id.Authority = g.key
			return id, err
		case requested:
			s.Logger.Warn("not creating a cluster, because another coordinator already has one", "error", answered)
			if err := withdrawInit(s.Dir); err != nil {
				return Identity{}, err
			}
		case time.Since(reminded) < complainEvery:
		case answered != nil:
			reminded = time.Now()
			s.Logger.Warn("cannot join the cluster yet", "error", answered)
		default:
			reminded = time.Now()
			s.Logger.Info("the data directory is empty; waiting for another coordinator. If this is a new cluster, run 'sheaf operator init' on one node")
		}
		pace.Sleep(ctx, time.Second)
	}
}

// FindPeer is like Find, for a node of a group. It asks a random peer, so retries get past one that is down.
func (s *Start) FindPeer(ctx context.Context) (node task.NodeID, raft string, err error) {
	at := *s
	at.Join = s.Group.peers[rand.N(len(s.Group.peers))]
	return at.Find(ctx)
}

// joinAt tries once to join through a peer. It also reports whether anything is running there.
func (g *Group) joinAt(ctx context.Context, s Start, url string, key *ecdsa.PrivateKey) (id Identity, running bool, err error) {
	s.Join = url
	var peer Instance
	if err := s.get(ctx, PathInstance, &peer); err != nil {
		return id, !errors.Is(err, errUnreachable), err
	}
	s.Token, err = g.token(peer.Group, peers.FingerprintOf(key), s.Wall())
	if err == nil {
		id, err = s.join(ctx, key, 0)
	}
	return id, true, err
}
