package forward

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/consensus"
	"github.com/sheafgrid/sheaf/coordinator/peers"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/protocol"
)

var errBusy = errors.New("too many requests are queued for the leader")

// ask waits for a free slot, forwards a request and reads up to limit bytes of response. The response is buffered so
// that a slow client does not hold the slot.
func (f *Forwarder) ask(r *http.Request, leader string, slots chan struct{}, body []byte, limit int64) (res *http.Response, reply []byte, err error) {
	if !mayForward(r, leader) {
		return nil, nil, consensus.ErrNotLeader
	}
	select {
	case slots <- struct{}{}:
		defer func() { <-slots }()
	case <-time.After(f.Patience):
		return nil, nil, errBusy
	case <-r.Context().Done():
		return nil, nil, errBusy
	}
	err = f.toLeader(r, leader, body, func(got *http.Response, in io.Reader) error {
		res = got
		reply, err = io.ReadAll(io.LimitReader(in, limit+1))
		return err
	})
	if int64(len(reply)) > limit {
		err = consensus.ErrNotLeader
	}
	return res, reply, err
}

func mayForward(r *http.Request, leader string) bool {
	return leader != "" && r.Header.Get(headerForwarded) == ""
}

// toLeader sends a request to the leader, and passes the response and its body to fn.
func (f *Forwarder) toLeader(r *http.Request, leader string, body []byte, fn receiver) error {
	if !mayForward(r, leader) {
		return consensus.ErrNotLeader
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	in := &watchedBody{}
	go f.watch(ctx, cancel, leader, in)
	req, err := http.NewRequestWithContext(ctx, r.Method, leader+r.URL.RequestURI(), bytes.NewReader(body))
	if err != nil {
		return err
	}
	copyHeaders(req.Header, r.Header, "Content-Type", protocol.HeaderKey, protocol.HeaderSignature, protocol.HeaderTime,
		"Range", "If-Range", "If-None-Match", "Cookie", "Accept", "User-Agent", headerGuard)
	req.Header.Set(headerForwarded, string(f.Name))
	if network := f.Network(r); network.IsValid() {
		req.Header.Set(headerFrom, network.String())
	}
	res, err := f.Client.Do(req)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	in.body = res.Body
	in.steps.Add(1)
	return fn(res, in)
}

func copyHeaders(to, from http.Header, names ...string) {
	for _, name := range names {
		if v := from.Get(name); v != "" {
			to.Set(name, v)
		}
	}
}

const leaderCheck = 250 * time.Millisecond // how often a waiting request checks that the leader still leads

// watch cancels a request once its leader is silent and no longer leads: a dead node never answers. It returns when
// ctx ends.
func (f *Forwarder) watch(ctx context.Context, cancel func(), leader string, in *watchedBody) {
	for last := int64(-1); pace.Sleep(ctx, leaderCheck); {
		steps := in.steps.Load()
		if steps == last && steps%2 == 0 && f.leaderURL() != leader {
			cancel()
		}
		last = steps
	}
}

// watchedBody is a response body that counts the start and the end of each wait for the leader.
type watchedBody struct {
	steps atomic.Int64 // even during a wait; 0 until the headers have arrived
	body  io.Reader
}

func (w *watchedBody) Read(b []byte) (int, error) {
	w.steps.Add(1)
	defer w.steps.Add(1)
	return w.body.Read(b)
}

const electionWait = 5 * time.Second // how long a request waits for a new leader after the old one failed to answer

// awaitLeader waits for the next leader, which may be the same node again, and reports whether one was elected.
func (f *Forwarder) awaitLeader(r *http.Request, before string) bool {
	if r.Header.Get(headerForwarded) != "" {
		return false
	}
	ctx, cancel := context.WithTimeout(r.Context(), electionWait)
	defer cancel()
	for {
		switch now := f.leaderURL(); {
		case now != "" && now != before, f.Node.Serving():
			return true
		case now == "":
			before = ""
		}
		if !pace.Sleep(ctx, leaderCheck/5) {
			return false
		}
	}
}

// leaderURL returns the leader's address, or "" if this node leads or the leader is unknown.
func (f *Forwarder) leaderURL() string {
	leader := f.Node.Leader()
	if leader == "" || leader == f.Name {
		return ""
	}
	return peers.URL(leader, "")
}
