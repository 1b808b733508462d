// Package remote speaks to the coordinators of a cluster over HTTP, for volunteers and publishers.
package remote

import (
	"cmp"
	"context"
	"crypto/ed25519"
	cryptorand "crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/remote/http"
	"github.com/sheafgrid/sheaf/internal/wire"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Config is what a Remote is made of.
type Config struct {
	URLs    []string          // addresses of coordinators; one is enough
	Members []protocol.Member // learned in an earlier run
	Cluster task.ClusterID    // the only one to speak to; zero: that of the first answer

	// Fingerprint is Remote.Fingerprint from an earlier run, or zero. A new fingerprint in URLs replaces it.
	Fingerprint task.Digest

	// PlainHTTP allows http:// addresses beyond this machine, although others can read what is said there.
	PlainHTTP bool

	// LoopbackOnly refuses every address that is not this machine's own.
	LoopbackOnly bool

	// Referrer is set if URLs come from another server's list rather than from the user. It says where that server is
	// (Remote.Network), which limits the addresses that may be called. It has no effect on a custom Transport.
	Referrer Network

	// FoundIn is Remote.Network from an earlier run, or zero. With a Referrer, it keeps Members in a local network
	// reachable while URLs are down.
	FoundIn Network

	// Patience is how long a call goes on while nobody answers; zero: until its context ends.
	Patience time.Duration

	Random    *rand.Rand        // spreads calls in time; used under a lock
	Transport http.RoundTripper // nil: one of its own
	Logger    *slog.Logger      // told when nobody answers, and when somebody does again
}

// Remote is a way to the coordinators of one cluster.
type Remote struct {
	cfg   Config
	given []protocol.Address // Config.URLs, parsed
	lines lines

	outside lines // for the hub's redirects; they lead only to the Internet

	sawCluster atomic.Bool // a ClusterView has arrived since Open
	contact    atomic.Pointer[Contact]
	reader     atomic.Pointer[ed25519.PrivateKey] // see SetReader
	signs      atomic.Bool
	invitation atomic.Value // the code in Config.URLs, until it has been used
	noSpace    sync.Map     // the error of each *placement that waits for space, while other requests may succeed

	mu        sync.Mutex
	cluster   task.ClusterID
	members   []protocol.Member
	addresses []protocol.Address // theirs, in the same order
	leader    task.NodeID
	preferred protocol.Address               // answered last
	failed    map[protocol.Address]time.Time // when it last did not answer
	trouble   error                          // why nobody answers; nil while somebody does
	told      task.Millis                    // the cluster's time, as a coordinator told it
	toldAt    time.Time
}

// Open connects to nobody. Its error wraps protocol.ErrBadAddress where an address is none.
func Open(cfg Config) (*Remote, error) {
	r := &Remote{cfg: cfg, cluster: cfg.Cluster, failed: map[protocol.Address]time.Time{}}
	for _, text := range cfg.URLs {
		a, err := protocol.ParseAddress(text)
		switch {
		case err != nil:
			return nil, err
		case cfg.LoopbackOnly && local(a.Hostname()) != "loopback":
			return nil, fmt.Errorf("%s is %w on this machine, and only loopback addresses are allowed here", a.Base, protocol.ErrBadAddress)
		case cfg.readable(a):
			return nil, fmt.Errorf("%s is %w that can be trusted: anyone on the network path could read or modify the traffic; use the https:// address that the coordinator prints, or add --plain-http if you accept that risk", a.Base, protocol.ErrBadAddress)
		}
		r.given = append(r.given, a)
		if code := protocol.InvitationIn(text); code != "" {
			r.invitation.Store(code)
		}
	}
	switch {
	case len(r.given) == 0:
		return nil, fmt.Errorf("%w: none was given; specify one, such as https://coordinator.example.org:7710", protocol.ErrBadAddress)
	case cfg.Random == nil || cfg.Logger == nil:
		return nil, errors.New("remote: a source of randomness and a logger are both required")
	}
	r.lines.fixed, r.lines.fingerprint = cfg.Transport, cfg.Fingerprint
	r.lines.referral = referral{referrer: cfg.Referrer, foundIn: cfg.FoundIn, given: r.given}
	r.outside = lines{fixed: cfg.Transport, referral: referral{referrer: Internet}}
	r.learn(cfg.Members, "")
	for _, a := range r.given {
		known := slices.ContainsFunc(r.addresses, func(member protocol.Address) bool { return member.Pin == a.Pin })
		if !a.Pin.IsZero() && a.Pin != cfg.Fingerprint && !known { // as after the theft of the cluster's key
			r.lines.fingerprint = task.Digest{}
		}
	}
	return r, nil
}

// Close closes idle connections.
func (r *Remote) Close() {
	r.lines.close()
	r.outside.close()
}

// Woke says that this machine slept: the cluster's time is not known any more, and idle connections are dead.
func (r *Remote) Woke() {
	r.mu.Lock()
	r.toldAt = time.Time{}
	r.mu.Unlock()
	r.Close()
}

// Moved is how many bytes went over the network since Open, both ways.
func (r *Remote) Moved() uint64 { return r.lines.moved.Load() + r.outside.moved.Load() }

// Trouble says, in a sentence, why no coordinator answers or accepts an upload. It is empty if all is well.
func (r *Remote) Trouble() string {
	if err := r.Failure(); err != nil {
		return sentence(err)
	}
	for _, err := range r.noSpace.Range {
		return sentence(err.(error))
	}
	return ""
}

// Failure returns why no coordinator answers, or nil.
func (r *Remote) Failure() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.trouble
}

// ClusterID is the cluster that it speaks to; zero before the first answer.
func (r *Remote) ClusterID() task.ClusterID {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.cluster
}

// Fingerprint returns that of the cluster's own authority, or zero if no coordinator has named it. Certificates of that
// authority are accepted at every address, so the cluster stays reachable when it changes certificates.
func (r *Remote) Fingerprint() task.Digest {
	r.lines.mu.Lock()
	defer r.lines.mu.Unlock()
	return r.lines.fingerprint
}

const maxMembers = 64 // how many coordinators are remembered

const coolOff = 30 * time.Second // how long an address that did not answer comes last

// IsLoopback reports whether an address is this machine's own. It looks up no name but localhost.
func IsLoopback(address string) bool {
	a, err := protocol.ParseAddress(address)
	return err == nil && local(a.Hostname()) == "loopback"
}

// local is the kind of a host that should not be called because a stranger named it.
func local(host string) string {
	if h := strings.ToLower(host); h == "localhost" || strings.HasSuffix(h, ".localhost") {
		return "loopback"
	}
	ip, err := netip.ParseAddr(host)
	if err != nil {
		return ""
	}
	switch ip = ip.Unmap(); {
	case ip.IsLoopback(), ip.IsUnspecified():
		return "loopback"
	case ip.IsLinkLocalUnicast(), ip.IsMulticast():
		return "link-local"
	}
	return ""
}

// learn remembers the members that an answer names. It leaves out addresses that are invalid, that others could read on
// the way, or that would make this machine talk to itself because a coordinator said so.
func (r *Remote) learn(members []protocol.Member, leader task.NodeID) {
	if len(members) == 0 {
		return
	}
	var known []protocol.Member
	var addresses []protocol.Address
	for _, m := range members {
		a, err := protocol.ParseAddress(m.URL)
		if err != nil || len(known) == maxMembers || len(m.Node) > 200 || r.cfg.readable(a) || !r.allows(a.Hostname()) {
			continue
		}
		known = append(known, protocol.Member{Node: m.Node, URL: a.String()})
		addresses = append(addresses, a)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.leader = leader
	if len(known) > 0 {
		r.members, r.addresses = known, addresses
	}
}

// readable reports whether others could read what is said at an address, and nobody allowed that.
func (c *Config) readable(a protocol.Address) bool {
	return !c.PlainHTTP && !a.Encrypted() && local(a.Hostname()) != "loopback"
}

// allows reports whether this machine may call a host that a coordinator has named. A loopback or link-local host is
// allowed only if the user gave an address of the same kind.
func (r *Remote) allows(host string) bool {
	kind := local(host)
	if r.cfg.LoopbackOnly && kind != "loopback" {
		return false
	}
	return kind == "" || slices.ContainsFunc(r.given, func(a protocol.Address) bool { return local(a.Hostname()) == kind })
}

// Members are the coordinators that the last answer named. The caller owns the list.
func (r *Remote) Members() []protocol.Member {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.members)
}

// Addresses returns the addresses that the caller gave, followed by those of the members.
func (r *Remote) Addresses() []string {
	urls := slices.Clone(r.cfg.URLs)
	for _, m := range r.Members() {
		urls = append(urls, m.URL)
	}
	return urls
}

// order lists the addresses in the order in which to try them: the leader's, the one that answered last, other
// members', those that the caller gave. Those that did not answer a moment ago come last.
func (r *Remote) order() []protocol.Address {
	r.mu.Lock()
	defer r.mu.Unlock()
	var first, healthy, failed []protocol.Address
	for i, m := range r.members {
		if m.Node == r.leader {
			first = append(first, r.addresses[i])
		}
	}
	for _, a := range slices.Concat(append(first, r.preferred), r.addresses, r.given) {
		switch {
		case a.Base == "", slices.Contains(healthy, a), slices.Contains(failed, a):
		case r.justFailed(a):
			failed = append(failed, a)
		default:
			healthy = append(healthy, a)
		}
	}
	return append(healthy, failed...)
}

// justFailed reports whether an address failed to answer within the last coolOff. The caller holds mu.
func (r *Remote) justFailed(a protocol.Address) bool { return time.Since(r.failed[a]) < coolOff }

func (r *Remote) answered(a protocol.Address) {
	r.lines.referral.heard(a)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.preferred = a
	delete(r.failed, a)
	r.trouble = nil
}

func (r *Remote) failedAt(a protocol.Address) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.failed) > 4*maxMembers {
		clear(r.failed)
	}
	r.failed[a] = time.Now()
}

// Request sends a signed request, again and again as the same bytes, until a coordinator answers or refuses for good.
// Its number makes sure that it is carried out once (R2).
func (r *Remote) Request(ctx context.Context, e *protocol.Envelope) (*protocol.Reply, error) {
	return r.Send(ctx, e.Encode())
}

// Send is Request for a request that is encoded already.
func (r *Remote) Send(ctx context.Context, frame []byte) (*protocol.Reply, error) {
	if len(frame) > protocol.MaxEnvelope {
		return nil, protocol.Refuse(protocol.CodeTooLarge, "the request is %d bytes long, but the limit is %d bytes", len(frame), protocol.MaxEnvelope)
	}
	var reply *protocol.Reply
	err := r.try(ctx, func(ctx context.Context, at protocol.Address) (err error) {
		reply, err = r.sendTo(ctx, at, frame)
		if err == nil && r.lines.verifies(at) && !r.sawCluster.Load() {
			_, _ = r.clusterAt(ctx, at) // a client that resumes a session has no other occasion to learn the fingerprint
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	if x := reply.Exchange; x != nil {
		r.learn(x.Members, x.Leader)
		r.tell(max(x.Time, 0))
	}
	if d := reply.Done; d != nil {
		r.learn(d.Members, d.Leader)
	}
	return reply, nil
}

func (r *Remote) sendTo(ctx context.Context, at protocol.Address, frame []byte) (*protocol.Reply, error) {
	base := at.Base
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	header := http.Header{"Content-Type": {protocol.ContentType}}
	resp, err := r.ask(ctx, at, http.MethodPost, protocol.PathRequests, frame, header, nil, 0)
	if err != nil {
		return nil, err
	}
	defer drain(resp.Body)
	if resp.StatusCode != http.StatusOK {
		return nil, r.misdirected(ctx, at, refusal(base, resp))
	}
	if mediaType(resp) != protocol.ContentType {
		return nil, foreign(base, resp)
	}
	b, err := readAll(base, resp, protocol.MaxReply+1<<10)
	if err != nil {
		return nil, err
	}
	reply, err := protocol.DecodeReply(b)
	switch {
	case err != nil:
		return nil, malformed(base, "%w", err)
	case reply.Error != nil:
		return nil, r.misdirected(ctx, at, known(reply.Error))
	case (reply.Exchange == nil) == (reply.Done == nil):
		return nil, malformed(base, "expected exactly one reply")
	}
	return reply, nil
}

// misdirected looks behind the refusal "this is another cluster". A coordinator that is starting is asked again. One
// that does belong to another cluster is passed over.
func (r *Remote) misdirected(ctx context.Context, at protocol.Address, err error) error {
	if !protocol.HasCode(err, protocol.CodeWrongCluster) {
		return err
	}
	if _, err := r.clusterAt(ctx, at); err != nil {
		return err
	}
	return fmt.Errorf("%w: %s %w", ErrUnreachable, at.Base, errNotReady)
}

// Session is a publisher's run of numbered requests. It lives as long as the program.
type Session struct {
	remote *Remote
	key    ed25519.PrivateKey

	turn   chan struct{}  // one request at a time, or numbers could overtake each other
	fixed  task.SessionID // see NamedSession
	id     task.SessionID
	opened task.Millis
	number uint64
}

// NewSession makes a session of a key. It is opened by its first call.
func (r *Remote) NewSession(key ed25519.PrivateKey) *Session {
	return &Session{remote: r, key: key, turn: make(chan struct{}, 1)}
}

// NamedSession makes a session for a single request, whose ID follows from a name. While the cluster remembers the
// session, it refuses any other request under that name with protocol.CodeReusedNumber, whichever process sends it.
func (r *Remote) NamedSession(key ed25519.PrivateKey, name string) *Session {
	s, sum := r.NewSession(key), task.Sum([]byte(name))
	s.fixed = task.SessionID(binary.BigEndian.Uint64(sum[:]))
	return s
}

// DrawSession draws the id of a new session.
func DrawSession() task.SessionID {
	var b [8]byte
	_, _ = cryptorand.Read(b[:]) // it never fails
	return task.SessionID(binary.BigEndian.Uint64(b[:]))
}

// Call sends a request with a payload of package protocol and returns its answer. It is carried out at most once. Where
// ctx ends first, nobody knows whether it was, and the error says so.
func (s *Session) Call(ctx context.Context, purpose protocol.Purpose, payload any) (*protocol.Done, error) {
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	done, err := s.call(ctx, purpose, payload)
	if protocol.HasCode(err, protocol.CodeSession) {
		// The program has slept since the last call. Nothing was carried out.
		s.number = 0
		done, err = s.call(ctx, purpose, payload)
	}
	return done, err
}

func (s *Session) call(ctx context.Context, purpose protocol.Purpose, payload any) (*protocol.Done, error) {
	if s.number == 0 {
		view, err := s.remote.waitForCluster(ctx)
		if err != nil {
			return nil, err
		}
		s.id, s.opened = cmp.Or(s.fixed, DrawSession()), view.Time
	}
	s.number++
	e := &protocol.Envelope{
		Version: protocol.Version, Cluster: s.remote.ClusterID(), Session: s.id, Opened: s.opened,
		Number: s.number, Purpose: purpose, Payload: wire.Marshal(payload),
	}
	e.Sign(s.key)
	reply, err := s.remote.requestUntilChecked(ctx, e)
	switch {
	case isRefusal(err):
		return nil, err
	case err != nil:
		return nil, fmt.Errorf("the request may or may not have been carried out: %w", err)
	case reply.Done == nil:
		return nil, fmt.Errorf("%w: expected a confirmation, got an exchange", ErrMalformed)
	}
	return reply.Done, nil
}

// requestUntilChecked repeats a request while the cluster is checking its files, and logs the progress.
func (r *Remote) requestUntilChecked(ctx context.Context, e *protocol.Envelope) (*protocol.Reply, error) {
	for said := ""; ; pace.Sleep(ctx, firstPause) {
		reply, err := r.Request(ctx, e)
		if !protocol.HasCode(err, protocol.CodeChecking) {
			return reply, err
		}
		if err.Error() != said {
			said = err.Error()
			r.cfg.Logger.Info(said)
		}
	}
}

// NewRandom returns a generator that spreads requests over time. Nothing secret depends on it.
func NewRandom() *rand.Rand { return rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())) }
