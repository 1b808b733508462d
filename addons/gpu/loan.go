package gpu

import (
	"cmp"
	"context"
	cryptorand "crypto/rand"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"

	"github.com/sheafgrid/sheaf/internal/matrix"
	"github.com/sheafgrid/sheaf/internal/sandbox/offload"
)

// Loan is one task's use of a card: its shared memory, and its helper, which starts at the first block. It is a Link.
// One goroutine may use it.
//
// A task that is paused asks for nothing, so its helper sleeps after the block at hand.
type Loan struct {
	Memory *os.File // for MapMemory

	lender *Lender
	ctx    context.Context
	last   Block // that was computed; the zero value: none, or it was refuted

	grant    grant         // under which the helper was started
	helper   *process      // nil: none runs
	ready    chan struct{} // closed when it has tested the card; then the rest may be read
	refusals Refusals
	failure  error
}

// Borrow begins a loan that lasts until ctx ends or Close is called. It returns nil in the mode Off.
func (l *Lender) Borrow(ctx context.Context) (*Loan, error) {
	l.mu.Lock()
	mode := l.mode
	l.mu.Unlock()
	if mode == offload.Off {
		return nil, nil
	}
	memory, err := newMemory()
	if err != nil {
		return nil, err
	}
	return &Loan{Memory: memory, lender: l, ctx: ctx}, nil
}

// Close ends the helper.
func (l *Loan) Close() {
	l.endHelper()
	_ = l.Memory.Close() // nothing of it lasts
}

func (l *Loan) endHelper() {
	if l.helper != nil {
		l.helper.end()
		<-l.ready
		l.helper = nil
	}
}

// Offer is what the card takes now.
func (l *Loan) Offer() Offer {
	g, ok := l.lender.grant(l.ctx)
	if !ok {
		return Offer{}
	}
	return g.card.offer(g.always)
}

// Compute reports whether the card computed a block. Unless the mode is Always, it does not wait for a helper to start.
func (l *Loan) Compute(b Block) bool {
	g, ok := l.lender.grant(l.ctx)
	if !ok {
		return false
	}
	if r := g.card.offer(g.always)[b.Type]; r.From == 0 || int(max(b.M, b.N, b.K)) > r.Side {
		return false
	}
	ready, err := l.start(g)
	switch {
	case ready && l.refusals[b.Type] != "":
		err = fmt.Errorf("%s: %s", b.Type, l.refusals[b.Type])
	case ready:
		err = l.helper.compute(b)
	case err == nil:
		return false
	}
	if err != nil {
		if l.ctx.Err() == nil && g.period.Err() == nil { // else it was killed from here
			l.lender.drop(g.card, err)
		}
		return false
	}
	l.last = b
	l.lender.count(products(b))
	return true
}

func products(b Block) int {
	if b.Last {
		return 1
	}
	return 0
}

// start sees to it that a helper runs under a grant, and reports whether it has tested the card.
func (l *Loan) start(g grant) (ready bool, err error) {
	if l.helper == nil || l.grant != g {
		l.endHelper()
		helper, err := l.lender.helper.start(g.period, g.card.ID, l.Memory)
		if err != nil {
			return false, err
		}
		l.grant, l.helper, l.ready = g, helper, make(chan struct{})
		context.AfterFunc(l.ctx, helper.kill)
		go func() {
			defer close(l.ready)
			l.failure = helper.read(&l.refusals)
			for t, text := range l.refusals {
				l.refusals[t] = clean(text)
			}
		}()
	}
	if g.always {
		<-l.ready
	}
	select {
	case <-l.ready:
		return l.failure == nil, l.failure
	default:
		return false, nil
	}
}

// ErrWrong is wrapped where a card's result failed its check.
var ErrWrong = errors.New("it computed a matrix product incorrectly")

// Refute drops the card, because the block that it computed last is wrong.
func (l *Loan) Refute() {
	if l.last == (Block{}) {
		return
	}
	l.lender.count(-products(l.last))
	l.lender.drop(l.grant.card, fmt.Errorf("%w (%s)", ErrWrong, l.last))
	l.last = Block{}
}

// Session multiplies on a card from this process. Where the card fails, the processor computes, and the Lender's Status
// says why.
type Session struct {
	*Multiplier
	loan *Loan
}

// Open starts a helper for a card that is lent always, and waits until it has tested the card.
func (l *Lender) Open(ctx context.Context) (*Session, error) {
	g, ok := l.grant(ctx)
	if !ok {
		return nil, cmp.Or(l.Status().Err, ErrNoCard)
	}
	loan, err := l.Borrow(ctx)
	if loan == nil {
		return nil, cmp.Or(err, ErrNoCard)
	}
	var memory []byte
	if _, err = loan.start(g); err == nil {
		memory, err = MapMemory(loan.Memory)
	}
	if err != nil {
		loan.Close()
		return nil, err
	}
	processor := matrix.NewProcessor(matrix.Supported()[0])
	return &Session{NewMultiplier(loan, memory, processor.Multiply, unguessable()), loan}, nil
}

// Close ends the helper. The session must not be used again.
func (s *Session) Close() {
	s.loan.Close()
	unmapMemory(s.memory)
}

// unguessable is the randomness that checks need.
func unguessable() *rand.Rand {
	var seed [32]byte
	_, _ = cryptorand.Read(seed[:]) // it never fails; where the system has no entropy, the program ends
	return rand.New(rand.NewChaCha8(seed))
}
