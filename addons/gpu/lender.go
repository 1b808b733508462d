package gpu

import (
	"context"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/internal/matrix"
	"github.com/sheafgrid/sheaf/internal/sandbox/offload"
)

// Lender lends a machine's best card to its tasks. Any goroutine may use it. It implements offload.Card.
type Lender struct {
	helper Helper
	tell   func(error)

	mu     sync.Mutex
	mode   offload.Mode
	period context.Context // lasts while the owner's limits allow the card; nil: they do not
	cancel context.CancelFunc
	survey chan struct{} // closed when the cards are examined; nil: that has yet to begin
	card   *Card         // nil: none is chosen
	status offload.Status
}

// NewLender lends nothing until Allow. tell hears once why there is no card, or why it is dropped; it must not wait.
func NewLender(h Helper, tell func(error)) *Lender { return &Lender{helper: h, tell: tell} }

// Lend lends one of Cards, always and without limits.
func (h Helper) Lend(card Card) *Lender {
	l := &Lender{helper: h, tell: func(error) {}, mode: offload.Always, survey: make(chan struct{})}
	l.period, l.cancel = context.WithCancel(context.Background())
	l.choose(card)
	close(l.survey)
	return l
}

// Allow sets the mode, and whether the owner's limits allow the card now. If not, all helpers end at once, and free the
// card's memory. The cards are examined when they are first allowed, and again after the mode has changed.
func (l *Lender) Allow(mode offload.Mode, now bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.period != nil && (mode != l.mode || !now) {
		l.cancel()
		l.period = nil
	}
	if mode != l.mode {
		l.mode, l.card, l.status = mode, nil, offload.Status{Products: l.status.Products}
	}
	if l.period != nil || mode == offload.Off || !now {
		return
	}
	l.period, l.cancel = context.WithCancel(context.Background())
	if l.card == nil && l.status.Err == nil {
		l.survey = make(chan struct{})
		go l.examine(l.period, l.survey)
	}
}

func (l *Lender) examine(period context.Context, done chan<- struct{}) {
	defer close(done)
	cards, err := l.helper.Cards(period)
	l.mu.Lock()
	defer l.mu.Unlock()
	var best Card
	if err == nil {
		best, err = Best(cards, l.mode == offload.Always)
	}
	switch {
	case period.Err() != nil: // the next period begins again
	case err != nil:
		l.status.Err = err
		l.tell(err)
	default:
		l.choose(best)
	}
}

func (l *Lender) choose(card Card) {
	l.card, l.status.Card = &card, card.Name
	if card.offer(l.mode == offload.Always)[matrix.Int8].From > 0 {
		l.status.Speed = card.Types[matrix.Int8].Speed
	}
}

// Status says what became of the card.
func (l *Lender) Status() offload.Status {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.status
}

// grant is a card, for a period.
type grant struct {
	card   *Card
	period context.Context
	always bool
}

// grant is what tasks may use now. In the mode Always it waits until the cards are examined.
func (l *Lender) grant(ctx context.Context) (g grant, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if survey := l.survey; l.mode == offload.Always && l.card == nil && l.period != nil {
		l.mu.Unlock()
		select {
		case <-survey:
		case <-ctx.Done():
		}
		l.mu.Lock()
	}
	return grant{l.card, l.period, l.mode == offload.Always}, l.card != nil && l.period != nil
}

// drop takes a card from all tasks, until the mode changes.
func (l *Lender) drop(card *Card, why error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.card != card {
		return
	}
	l.card, l.status.Speed, l.status.Err = nil, 0, why
	l.cancel()
	l.tell(why)
}

// count notes a block, and by how many the products grow.
func (l *Lender) count(products int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.status.Products += uint64(products)
	l.status.UsedAt = time.Now()
}
