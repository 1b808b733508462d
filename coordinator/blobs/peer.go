package blobs

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

// remotePeer is a coordinator reached over HTTP.
type remotePeer struct {
	name    task.NodeID
	url     string
	changes string
	http    *http.Client
}

// NewPeer reaches the Handler of the coordinator of that name at its URL. It is the client's part to make sure that no
// other one answers there: an empty node at a dead one's address must not count as one that has its blobs. changes is
// how many changes of the members this node knows of.
func NewPeer(name task.NodeID, url string, changes uint64, client *http.Client) Peer {
	return &remotePeer{name: name, url: url, changes: strconv.FormatUint(changes, 10), http: client}
}

func (p *remotePeer) Name() task.NodeID { return p.name }

func (p *remotePeer) Put(ctx context.Context, area Area, digest task.Digest, size int64, r io.Reader) error {
	req, err := p.request(ctx, http.MethodPut, string(area)+"/"+digest.String(), r)
	if err != nil {
		return err
	}
	req.ContentLength = size
	if size == 0 {
		req.Body = http.NoBody
	}
	return p.do(req)
}

func (p *remotePeer) PutBatch(ctx context.Context, area Area, parcel *Parcel) error {
	req, err := p.request(ctx, http.MethodPost, string(area), bytes.NewReader(parcel.bytes))
	if err != nil {
		return err
	}
	return p.do(req)
}

func (p *remotePeer) Get(ctx context.Context, area Area, digest task.Digest) (int64, io.ReadCloser, error) {
	req, err := p.request(ctx, http.MethodGet, string(area)+"/"+digest.String(), nil)
	if err != nil {
		return 0, nil, err
	}
	res, err := p.http.Do(req)
	if err != nil {
		return 0, nil, err
	}
	if res.StatusCode == http.StatusOK && res.ContentLength >= 0 {
		return res.ContentLength, res.Body, nil
	}
	return 0, nil, refusal(res)
}

func (p *remotePeer) request(ctx context.Context, method, path string, body io.Reader) (*http.Request, error) {
	req, err := http.NewRequestWithContext(ctx, method, p.url+pathPrefix+path, body)
	if err != nil {
		return nil, err
	}
	req.Header.Set(headerMembers, p.changes)
	stamp(req)
	return req, nil
}

// ask sends a request, and returns the body of an answer that is a success.
func (p *remotePeer) ask(ctx context.Context, method, path string, body []byte) (io.ReadCloser, error) {
	req, err := p.request(ctx, method, path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	res, err := p.http.Do(req)
	if err != nil {
		return nil, err
	}
	if res.StatusCode != http.StatusOK {
		return nil, refusal(res)
	}
	return res.Body, nil
}

func (p *remotePeer) do(req *http.Request) error {
	res, err := p.http.Do(req)
	if err != nil {
		return err
	}
	if res.StatusCode == http.StatusNoContent {
		return res.Body.Close()
	}
	return refusal(res)
}

// refusal reads a peer's answer that is not a success, and closes it.
func refusal(res *http.Response) error {
	text, err := io.ReadAll(io.LimitReader(res.Body, 1024))
	err = errors.Join(err, res.Body.Close())
	if err != nil {
		return err
	}
	kind := map[int]error{
		http.StatusNotFound: storage.ErrNotFound, http.StatusInsufficientStorage: storage.ErrNoSpace,
		http.StatusRequestEntityTooLarge: storage.ErrTooLarge, http.StatusBadRequest: storage.ErrMismatch,
		http.StatusConflict: ErrMembersChanged,
	}[res.StatusCode]
	if kind == nil {
		return fmt.Errorf("%s: %s", res.Status, bytes.TrimSpace(text))
	}
	return fmt.Errorf("%w (%s)", kind, bytes.TrimSpace(text))
}

// Clock is service time, as far as this node knows. A node's stores keep a blob for a while from the time at which they
// were last asked for it; one that lags behind in the log must not think that this was long ago.
type Clock interface {
	Now() task.Millis
	// Advance tells of a time that a peer knows. Its error is one of the disk.
	Advance(task.Millis) error
}

// headerTime carries the sender's cluster time to peers, in milliseconds.
const headerTime = "Sheaf-Node-Time"

// Option changes what a Store does.
type Option func(*Store)

// WithClock makes a Store tell its clock, and its peers', when it is asked for blobs. now is service time by this
// node's state, which may be ahead of the clock.
func WithClock(c Clock, now func() task.Millis) Option {
	return func(s *Store) { s.clock, s.now = c, now }
}

// WithShared says which blobs, by their size, are in a store that all nodes share, and that keeps them safe by itself:
// putting them there is enough.
func WithShared(shared func(area Area, size int64) bool) Option {
	return func(s *Store) { s.shared = shared }
}

type timeKey struct{}

// stamped notes that blobs are asked for now. Requests to peers made with the context that it returns say so, too.
func (s *Store) stamped(ctx context.Context) (context.Context, error) {
	if s.clock == nil {
		return ctx, nil
	}
	now := max(s.clock.Now(), s.now())
	return context.WithValue(ctx, timeKey{}, now), s.clock.Advance(now)
}

// stamp copies the time of a request's context into its header.
func stamp(req *http.Request) {
	if now, ok := req.Context().Value(timeKey{}).(task.Millis); ok {
		req.Header.Set(headerTime, strconv.FormatInt(int64(now), 10))
	}
}

// noteTime takes note of a peer's time. What is no number says nothing.
func (s *Store) noteTime(r *http.Request) error {
	now, err := strconv.ParseInt(r.Header.Get(headerTime), 10, 64)
	if s.clock == nil || err != nil {
		return nil
	}
	return s.clock.Advance(task.Millis(now))
}

// stallTimeout is how long a copy between two nodes may stand still.
const stallTimeout = time.Minute

// moving is a transfer that may take its time, but not stand still: its context ends when nothing has moved for
// stallTimeout.
type moving struct {
	timer *time.Timer
	stop  context.CancelFunc
}

func newMoving(parent context.Context) (context.Context, *moving) {
	ctx, cancel := context.WithCancel(parent)
	return ctx, &moving{time.AfterFunc(stallTimeout, cancel), cancel}
}

// moved notes that something has come.
func (m *moving) moved() { m.timer.Reset(stallTimeout) }

// end gives back what the transfer took.
func (m *moving) end() {
	m.timer.Stop()
	m.stop()
}

// reader notes what comes through r.
func (m *moving) reader(r io.Reader) io.Reader { return movingReader{r, m} }

type movingReader struct {
	r io.Reader
	m *moving
}

// Read reads what has come.
func (r movingReader) Read(b []byte) (int, error) {
	n, err := r.r.Read(b)
	r.m.moved()
	return n, err
}

// background is what goes on after its caller has its answer. Unlike a sync.WaitGroup it lets work begin while somebody
// waits: requests still come while a node is being closed.
type background struct {
	mu      sync.Mutex
	running int
	idle    *sync.Cond // made when somebody waits
}

// Go runs a function on a goroutine.
func (b *background) Go(fn func()) {
	b.mu.Lock()
	b.running++
	b.mu.Unlock()
	go func() {
		defer b.ended()
		fn()
	}()
}

func (b *background) ended() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.running--; b.running == 0 && b.idle != nil {
		b.idle.Broadcast()
	}
}

// Wait returns once nothing runs.
func (b *background) Wait() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.idle == nil {
		b.idle = sync.NewCond(&b.mu)
	}
	for b.running > 0 {
		b.idle.Wait()
	}
}
