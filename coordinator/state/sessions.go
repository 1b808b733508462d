package state

import (
	"fmt"

	"github.com/sheafgrid/sheaf/coordinator/state/pages"
	"github.com/sheafgrid/sheaf/internal/planted"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// SessionOpenWindow is how far the time in a session's first request may lie from cluster time: before it, because
// somebody was slow; after it, because a leader that told it died before it logged an entry. It is far shorter than any
// session is kept, so that a request whose session was forgotten can never open it again.
const SessionOpenWindow task.Millis = 60 * 60 * 1000

// SessionKept is how long a session is kept after its last request.
const SessionKept task.Millis = 30 * charter.Day

type sessionKey struct {
	key task.Key
	id  task.SessionID
}

// Sessions are senders' runs of numbered requests, with the last answers (R2).
type Sessions struct {
	cluster  *Cluster
	registry *Registry
	table    pages.Table[uint32, Session]
	places   map[sessionKey]uint32
	free     pages.Set[uint32] // places of closed ones
}

func (s *Sessions) rebuild() {
	s.places = map[sessionKey]uint32{}
	for i, r := range s.table.From(1) {
		if r.Closed {
			s.free.Put(i, true)
		} else {
			s.places[sessionKey{r.Key, r.ID}] = i
		}
	}
}

func refused(e *protocol.Error) Result { return Result{Answer: Answer{Error: e}} }

// Precheck says what is known of a request before it is proposed: whether it was carried out already (then result is
// its answer), or is refused as it stands. now is cluster time by the leader's clock, which runs ahead of the last
// entry. The same is decided again in Apply; this only saves a log entry.
func (s *Sessions) Precheck(q Request, now task.Millis) (result Result, known bool) {
	i, ok := s.places[sessionKey{q.Key, q.Session}]
	if !ok {
		if q.Opened > now+SessionOpenWindow || q.Opened < now-SessionOpenWindow {
			return refused(protocol.Refuse(protocol.CodeSession, "the session is unknown or has expired; ask for the cluster's time and open a new session")), true
		}
		return Result{}, false
	}
	last := s.table.At(i)
	switch {
	case q.Number > last.Last, planted.Is(planted.SkipDuplicateCheck):
		return Result{}, false
	case q.Number < last.Last:
		return refused(protocol.Refuse(protocol.CodeAlreadyDone, "request %d was already executed; the latest request is %d", q.Number, last.Last)), true
	case q.Sum != last.Sum:
		return refused(protocol.Refuse(protocol.CodeReusedNumber, "request number %d was already used for a different request; if two programs share a key or a data directory, give each its own", q.Number)), true
	}
	return Result{Answer: last.Answer.worded(), Repeated: true}, true
}

// Last is the number of the last request of a session that was carried out, and when the session was opened; or zeros.
func (s *Sessions) Last(key task.Key, id task.SessionID) (number uint64, opened task.Millis) {
	r := s.table.At(s.places[sessionKey{key, id}]) // record 0 is empty
	return r.Last, r.Opened
}

// once carries out a request once (R2): do runs only for a number above the session's last, and what it answers is kept
// for a repetition. That includes refusals, which older cluster versions store as text.
func (s *Sessions) once(q Request, do func() Answer) Result {
	if r, known := s.Precheck(q, s.cluster.Now); known {
		return r
	}
	kept := do()
	answer := kept.worded()
	if s.cluster.Version < reasonsSince {
		kept = answer
	}
	key := sessionKey{q.Key, q.Session}
	i, ok := s.places[key]
	if !ok && answer.Error != nil && !s.registry.knows(q.Key) {
		return Result{Answer: answer} // a stranger who achieved nothing leaves nothing behind
	}
	if !ok {
		i = s.place()
		s.places[key] = i
	}
	*s.table.Edit(i) = Session{
		Key: q.Key, ID: q.Session, Opened: q.Opened, Touched: s.cluster.serviceTime(),
		Last: q.Number, Sum: q.Sum, Answer: kept,
	}
	return Result{Answer: answer}
}

// knows reports whether a key is an account's or a host's.
func (s *Registry) knows(key task.Key) bool {
	_, account := s.accountOf[key]
	_, host := s.hostOf[key]
	return account || host
}

// place takes the lowest free place: the choice must not depend on the order in which places became free, which a
// restored replica does not know (R3).
func (s *Sessions) place() uint32 {
	if i, ok := s.free.Next(0); ok {
		s.free.Put(i, false)
		return i
	}
	return pages.Append(&s.table, Session{})
}

// ForgetSessions drops sessions not used since Before, and those of hosts that have ended.
type ForgetSessions struct {
	Before task.Millis `msgpack:"b"`
}

func (c *ForgetSessions) apply(s *State) (_ Answer) {
	s.Sessions.forget(c)
	return
}

// forget drops sessions that have not been used for long.
func (s *Sessions) forget(c *ForgetSessions) {
	before := min(c.Before, s.cluster.Now-SessionKept) - s.cluster.Leapt // in service time
	for i, r := range s.table.From(1) {
		if r.Closed || r.Touched >= before && !s.outlivedHost(r) {
			continue
		}
		delete(s.places, sessionKey{r.Key, r.ID})
		*s.table.Edit(i) = Session{Closed: true}
		s.free.Put(i, true)
	}
}

// outlivedHost reports whether a session belongs to a host that has ended, and is too old for a replayed request to
// open it again (R2).
func (s *Sessions) outlivedHost(r *Session) bool {
	if s.cluster.serviceTime()-r.Touched <= 2*SessionOpenWindow {
		return false
	}
	id, ok := s.registry.hostOf[r.Key]
	return ok && s.registry.hosts.At(id).Ended()
}

// fits checks that this program can word every stored refusal.
func (s *Sessions) fits() error {
	for i, session := range s.table.From(1) {
		if r := session.Answer.Refusal; r != nil && !r.known() {
			return fmt.Errorf("session %d has an unknown refusal: %+v", i, *r)
		}
	}
	return nil
}
