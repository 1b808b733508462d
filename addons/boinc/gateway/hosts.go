package gateway

import (
	"context"
	"encoding/binary"
	"fmt"
	"net/http"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/wire"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// A host has two sessions (R2).
const (
	schedulerSession task.SessionID = 1
	uploadSession    task.SessionID = 2
)

// place is the number of a request in a host's scheduler session. These have to rise, and a client's own rpc_seqno does
// not: it begins again at each attach, and is used twice after a crash. So from the top there are 20 bits that count
// attaches, 31 of rpc_seqno, and 13 that count its uses.
type place uint64

const (
	useBits   = 13
	seqnoBits = 31
)

func (p place) seqno() uint64     { return uint64(p) >> useBits & (1<<seqnoBits - 1) }
func (p place) nextAttach() place { return (p>>(useBits+seqnoBits) + 1) << (useBits + seqnoBits) }

// at is the first place of an rpc_seqno that is no lower than p's, or p.
func (p place) at(seqno uint64) place {
	if seqno <= p.seqno() {
		return p
	}
	return p>>(useBits+seqnoBits)<<(useBits+seqnoBits) | place(seqno<<useBits)
}

// host is the machine that calls.
type host struct {
	id  task.HostID
	key task.Key
}

// turns let one request of a host be carried out at a time. Hosts that share a turn only wait a moment longer.
type turns [1 << 12]chan struct{}

func newTurns() *turns {
	t := new(turns)
	for i := range t {
		t[i] = make(chan struct{}, 1)
	}
	return t
}

func (t *turns) take(ctx context.Context, id task.HostID) (done func(), err error) {
	turn := t[int(id)%len(t)]
	select {
	case turn <- struct{}{}:
		return func() { <-turn }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// identify finds the host of a request, by BOINC's rules. One that attaches is known again by its host_cpid. One whose
// rpc_seqno went back is a copy of another's folder, and becomes a host of its own. With a weak key, only the hostToken
// identifies a host. An imported host enrols when it first calls, and keeps its number.
func (s *Server) identify(r *http.Request, c *contact) error {
	var copyOf task.HostID
	var imported task.Key
	s.Node.View(func(st *state.State) {
		id := c.request.host.of(st, c.account)
		if id == 0 {
			imported = st.Boinc.HostByOldID(uint32(c.request.host))
			return // also after a restore from a backup that is older than the host
		}
		key := st.Host(id).Key
		if c.weak && c.token.hostKey() != key {
			return
		}
		if last, _ := st.Sessions.Last(key, schedulerSession); c.seqno < place(last).seqno() {
			copyOf = id
			return
		}
		c.host = host{id, key}
	})
	if c.host.id != 0 {
		return nil
	}
	c.seqno = 0 // as the client's will be, when it hears of its host
	if c.weak {
		return s.enrolWeak(r, c)
	}
	if !imported.IsZero() && imported == c.secret.ImportedHostKey(uint32(c.request.host)) {
		return s.enrol(r.Context(), c, imported)
	}
	mark := task.Sum(fmt.Appendf(nil, "%d %s", copyOf, c.cpid))
	return s.enrol(r.Context(), c, protocol.PublicKey(c.secret.HostKey(binary.BigEndian.Uint64(mark[:]))))
}

// enrol creates or renews the host with the given key, and resets its rpc_seqno.
func (s *Server) enrol(ctx context.Context, c *contact, key task.Key) error {
	c.host.key = key
	enrol := &state.Enrol{Account: c.accountKey, HostName: shown(c.name, 64), Facts: c.facts}
	if enrol.HostName == "" {
		enrol.HostName = "boinc" // without any name, the account's would be erased
	}
	e := s.envelope(c.host.key, schedulerSession, func(last uint64) uint64 { return uint64(place(last).nextAttach()) })
	enrol.Request = state.RequestOf(e)
	if _, err := s.commit(ctx, enrol); err != nil {
		return err
	}
	s.Node.View(func(st *state.State) { c.host.id, _, _ = st.HostByKey(c.host.key) })
	return nil
}

// envelope begins a host's request in a session. number is given the last one that was logged, or 0.
func (s *Server) envelope(key task.Key, session task.SessionID, number func(last uint64) uint64) *protocol.Envelope {
	e := &protocol.Envelope{Version: protocol.Version, Cluster: s.Cluster, Key: key, Session: session, Opened: s.Node.Now()}
	s.Node.View(func(st *state.State) {
		last, opened := st.Sessions.Last(key, session)
		e.Number = number(last)
		if last > 0 {
			e.Opened = opened
		}
	})
	return e
}

// exchange carries out what a scheduler request comes to. The same request again gets the same answer; another one with
// the same rpc_seqno is carried out, too.
func (s *Server) exchange(r *http.Request, c *contact, x *protocol.Exchange) (*protocol.ExchangeReply, error) {
	e := s.envelope(c.host.key, schedulerSession, func(last uint64) uint64 { return max(1, uint64(place(last).at(c.seqno))) })
	e.Purpose, e.Payload = protocol.PurposeExchange, wire.Marshal(x)
	now := s.Node.Now()
	s.Node.View(func(st *state.State) {
		if last, _ := st.Sessions.Last(e.Key, e.Session); e.Number > last {
			return
		}
		// An answer without work is not repeated: there may be some now.
		if before, _ := st.Sessions.Precheck(state.RequestOf(e), now); !before.Repeated || len(before.Answer.Attempts) == 0 {
			e.Number++
		}
	})
	return s.Requests.Exchange(r, e)
}
