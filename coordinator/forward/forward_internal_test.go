package forward

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/coordinator/peers"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// follower is a node that only knows who leads.
type follower struct {
	Node
	leader atomic.Value
}

func (*follower) Serving() bool { return false }

func (f *follower) Leader() task.NodeID { return f.leader.Load().(task.NodeID) }

// silence is a leader that takes requests and never answers, as one that was
// stopped.
type silence struct{}

func (silence) RoundTrip(r *http.Request) (*http.Response, error) {
	<-r.Context().Done()
	return nil, r.Context().Err()
}

func following(leader task.NodeID) (*Forwarder, *follower) {
	node := &follower{}
	node.leader.Store(leader)
	f := New(Config{Name: "n1", Node: node, Patience: time.Second, Client: &http.Client{Transport: silence{}}})
	f.exchanges = make(chan struct{}, 1)
	return f, node
}

// forwards passes an exchange on and returns the status of the answer, and after
// how long it came.
func forwards(s *Forwarder, header string) (int, time.Duration) {
	began, w := time.Now(), httptest.NewRecorder()
	r := httptest.NewRequest(http.MethodPost, protocol.PathRequests, nil)
	if header != "" {
		r.Header.Set(headerForwarded, header)
	}
	if err := s.Signed(w, r, protocol.PurposeExchange, nil); err != nil {
		w.WriteHeader(protocol.AsError(err).Code.HTTPStatus())
	}
	return w.Code, time.Since(began)
}

// A leader that never answers is waited for as long as it leads.
func TestForwardingEndsWithTheLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, node := following("n2")
		go func() {
			time.Sleep(10 * time.Second)
			node.leader.Store(task.NodeID("n3"))
		}()
		status, took := forwards(s, "")
		if want := protocol.CodeNoLeader.HTTPStatus(); status != want || took < 10*time.Second || took > 10*time.Second+leaderCheck {
			t.Errorf("status %d after %s, want %d when n2 leads no more, after 10 s", status, took, want)
		}
		if len(s.exchanges) != 0 {
			t.Error("the request still has its place")
		}
	})
}

// leaders answer as their names say: "silent" and "stuck" fall silent, the one before it
// has said anything, the other in the middle of its answer.
type leaders struct{}

func (leaders) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	_, _ = io.WriteString(w, "an answer")
	res := w.Result()
	switch r.URL.Host {
	case "silent":
		return silence{}.RoundTrip(r)
	case "stuck":
		res.Body = io.NopCloser(io.MultiReader(strings.NewReader("an "), until{r.Context()}))
	case "slow":
		time.Sleep(time.Minute)
	}
	return res, nil
}

// until is the body of an answer that does not go on.
type until struct{ ctx context.Context }

func (u until) Read([]byte) (int, error) {
	<-u.ctx.Done()
	return 0, u.ctx.Err()
}

// A reading that was passed on goes to the next leader when the first one has fallen
// silent, and is cut off where a part of it was answered. Slowness ends nothing.
func TestReadingsEndWithTheLeader(t *testing.T) {
	for leader, c := range map[task.NodeID]struct {
		next task.NodeID
		want string
		cut  bool
		took time.Duration
	}{
		"silent": {next: "n3", want: "an answer", took: 11 * time.Second},
		"stuck":  {next: "n3", want: "an ", cut: true, took: 10 * time.Second},
		"slow":   {next: "slow", want: "an answer", took: time.Minute},
	} {
		synctest.Test(t, func(t *testing.T) {
			defer time.Sleep(2 * time.Second) // until the next one leads
			s, node := following(leader)
			s.Client.Transport = leaders{}
			serve := s.Fresh(answer.Always(func(http.ResponseWriter, *http.Request) { t.Error("it answered itself") }))
			go func() {
				time.Sleep(10 * time.Second)
				if leader != c.next {
					node.leader.Store(task.NodeID("")) // until one is chosen
					time.Sleep(time.Second)
				}
				node.leader.Store(c.next)
			}()
			began, w, cut := time.Now(), httptest.NewRecorder(), false
			func() {
				defer func() { cut = recover() != nil }()
				if err := serve(w, httptest.NewRequest(http.MethodGet, "/x", nil)); err != nil {
					t.Error(err)
				}
			}()
			if took := time.Since(began); w.Body.String() != c.want || cut != c.cut || took < c.took || took > c.took+2*leaderCheck {
				t.Errorf("%s: %d %q after %s, cut off: %t; want %q after %s, cut off: %t", leader, w.Code, w.Body, took, cut, c.want, c.took, c.cut)
			}
		})
	}
}

// Who waits for a place for too long is sent away; a request that was passed on
// once, or has nowhere to go, is answered at once.
func TestForwardingHasFewPlaces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, node := following("n2")
		s.exchanges <- struct{}{}
		if status, took := forwards(s, ""); status != protocol.CodeOverloaded.HTTPStatus() || took != s.Patience {
			t.Errorf("all places taken: status %d after %s, want overloaded after %s", status, took, s.Patience)
		}
		if status, took := forwards(s, "n2"); status != protocol.CodeNoLeader.HTTPStatus() || took != 0 {
			t.Errorf("passed on before: status %d after %s, want no leader at once", status, took)
		}
		node.leader.Store(task.NodeID(""))
		if status, took := forwards(s, ""); status != protocol.CodeNoLeader.HTTPStatus() || took != 0 {
			t.Errorf("nobody leads: status %d after %s, want no leader at once", status, took)
		}
		if peers.URL("n2", "") == s.leaderURL() {
			t.Error("nobody leads, and there is an address")
		}
	})
}
