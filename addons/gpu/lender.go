package gpu

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/sheafgrid/sheaf/internal/sandbox/offload"
)

const (
	// idleTime is how long a helper keeps the card's memory, and the weights in it, for the next task.
	idleTime = 5 * time.Minute
	// startPatience is how many times Helper.Patience a helper may take to compile, time and test all variants.
	startPatience = 5
)

// Lender lends a machine's best card to its tasks. Any goroutine may use it. It implements offload.Card.
type Lender struct {
	helper Helper

	mu      sync.Mutex
	tell    func(error)
	mode    offload.Mode
	allowed bool
	memory  uint64
	server  *server // nil while no helper runs
	status  offload.Status
}

// server is a helper that tasks share.
type server struct {
	process
	turn  chan struct{} // is full while the pipes are in use
	tasks atomic.Uint32 // that have begun
	full  sync.Once     // tells the owner that a task did not fit

	ready chan struct{} // closed when the card has passed its self-test; then the rest may be read
	info  offload.Info
	room  *semaphore.Weighted // info.Memory, less the limits of the tasks on the card
	idle  *time.Timer
}

// NewLender lends nothing until Allow. tell hears why tasks cannot use the card, once for each reason; it must not wait.
func NewLender(h Helper, tell func(error)) *Lender {
	h.Patience = cmp.Or(h.Patience, 2*time.Minute)
	return &Lender{helper: h, tell: tell}
}

// Open returns a lender whose card is allowed, once the card has passed its self-test. The caller must close it.
func (h Helper) Open(ctx context.Context, mode offload.Mode, memory uint64, tell func(error)) (*Lender, error) {
	l := NewLender(h, func(error) {})
	l.Allow(mode, true, memory)
	if s := l.serving(); s != nil {
		s.await(ctx)
	}
	if err := cmp.Or(ctx.Err(), l.Status().Err); err != nil {
		l.Close()
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.tell = tell
	return l, nil
}

// Close frees the card.
func (l *Lender) Close() { l.Allow(offload.Off, false, 0) }

// Allow implements offload.Card. If the card is not allowed now, its helper is killed, which frees the card's memory.
// The card is tested when it is first allowed, and a new mode gives a withdrawn card another chance.
func (l *Lender) Allow(mode offload.Mode, now bool, memory uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.allowed = now && mode != offload.Off
	l.memory = memory
	if l.server != nil && (mode != l.mode || !l.allowed) {
		l.server.stop(nil)
	}
	l.review()
	if mode != l.mode {
		l.mode = mode
		l.status = offload.Status{Products: l.status.Products}
	}
	if l.status.Name == "" {
		l.start()
	}
}

// Status implements offload.Card.
func (l *Lender) Status() offload.Status {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.review()
	l.status.Open = l.server != nil
	return l.status
}

// review forgets a helper that has been stopped, and withdraws the card if it was to blame. The caller holds mu.
func (l *Lender) review() {
	if l.server == nil || l.server.ctx.Err() == nil {
		return
	}
	why := context.Cause(l.server.ctx)
	l.server = nil
	if !errors.Is(why, context.Canceled) {
		l.status.Err = why
		l.tell(why)
	}
}

// serving returns the helper that tasks may use now, if any.
func (l *Lender) serving() *server {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.review()
	l.start()
	return l.server
}

// start starts a helper, if one may run and none does. The caller holds mu.
func (l *Lender) start() {
	if l.server != nil || !l.allowed || l.status.Err != nil {
		return
	}
	s := &server{turn: make(chan struct{}, 1), ready: make(chan struct{})}
	s.ctx, s.stop = context.WithCancelCause(context.Background())
	context.AfterFunc(s.ctx, func() { l.Status() }) // so that the owner is told at once
	l.server = s
	go l.test(s, Options{Software: l.mode == offload.Always, Shared: l.memory})
}

// test makes a server ready, or stops it.
func (l *Lender) test(s *server, o Options) {
	scratch, _ := os.MkdirTemp("", "sheaf-gpu-") // most drivers do without it
	defer os.RemoveAll(scratch)
	if err := s.start(l.helper, o, scratch); err != nil {
		s.stop(err)
		return
	}
	greeting, err := s.exchange(Message{}, startPatience*l.helper.Patience)
	if err != nil {
		return
	}
	s.info, err = decodeInfo(greeting)
	if err != nil {
		s.refuse(err)
		return
	}
	s.room = semaphore.NewWeighted(int64(s.info.Memory))
	s.idle = time.AfterFunc(idleTime, func() {
		if s.room.TryAcquire(int64(s.info.Memory)) {
			s.stop(nil)
		}
	})
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.server == s {
		l.status.Info = s.info
	}
	close(s.ready)
}

func decodeInfo(m Message) (i offload.Info, err error) {
	if err := json.Unmarshal(m.Payload, &i); err != nil {
		return i, err
	}
	if m.Kind != Done || i.Memory == 0 || i.Memory > 1<<50 || i.Speed <= 0 {
		return i, fmt.Errorf("a card with %d bytes and %g GOP/s", i.Memory, i.Speed)
	}
	i.Name = cmp.Or(clean(i.Name), "a GPU without a name")
	i.Driver = clean(i.Driver)
	i.Variant = clean(i.Variant)
	return i, nil
}

// await reports whether the server became ready.
func (s *server) await(ctx context.Context) bool {
	select {
	case <-s.ready:
		return true
	case <-s.ctx.Done():
	case <-ctx.Done():
	}
	return false
}

// lost returns the error for the tasks of a server that has been stopped, or else nil.
func (s *server) lost() error {
	if s.ctx.Err() == nil {
		return nil
	}
	return offload.ErrLost
}
