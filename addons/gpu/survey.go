package gpu

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/sheafgrid/sheaf/internal/matrix"
)

const maxCards = 16 // of one API

// DriverFailure says why an API could not list its cards.
type DriverFailure struct {
	API string
	Err error
}

// Cards is Survey for callers that only need a working card.
func (h Helper) Cards(ctx context.Context) ([]Card, error) {
	cards, _, err := h.Survey(ctx)
	return cards, err
}

// Survey finds the machine's cards, tests them and measures them, which takes a second or two for each. It returns an
// error if it finds no card. Otherwise it returns the cards, and the drivers that failed.
func (h Helper) Survey(ctx context.Context) (cards []Card, failures []DriverFailure, err error) {
	for _, api := range apis { // each in a process of its own, so that one broken driver does not hide the other
		found, err := h.list(ctx, api)
		if err != nil {
			failures = append(failures, DriverFailure{api, err})
		}
		cards = append(cards, found...)
	}
	for i := range cards {
		if err := h.examine(ctx, &cards[i]); err != nil { // a card that fails at one type is trusted with none
			for t := range matrix.Types {
				cards[i].Types[t] = Ability{Refusal: err.Error()}
			}
		}
	}
	switch {
	case ctx.Err() != nil:
		return nil, nil, ctx.Err()
	case len(cards) > 0:
		return cards, failures, nil
	case len(failures) > 0:
		return nil, nil, failures[0].Err
	}
	return nil, nil, ErrNoCard
}

func (h Helper) list(ctx context.Context, api string) (cards []Card, err error) {
	p, err := h.start(ctx, api, nil)
	if err != nil {
		return nil, err
	}
	defer p.end()
	var listed []Card
	if err := p.read(&listed); err != nil {
		return nil, err
	}
	for i, c := range listed[:min(len(listed), maxCards)] {
		cards = append(cards, Card{ID: fmt.Sprint(api, ":", i), Name: clean(c.Name), Driver: clean(c.Driver), Software: c.Software})
	}
	return cards, nil
}

// examine fills in what a card can do, by using it as a task would.
func (h Helper) examine(ctx context.Context, card *Card) error {
	for _, t := range matrix.Types {
		card.Types[t].Side = maxSide(t)
	}
	lender := h.Lend(*card)
	s, err := lender.Open(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	for _, t := range matrix.Types {
		a := &card.Types[t]
		if *a = (Ability{Refusal: s.loan.refusals[t]}); a.Refusal == "" {
			*a = s.measure(t)
		}
		if card.Software {
			a.From = 0 // it would take cores that the owner did not give
		}
	}
	return lender.Status().Err
}

const (
	leastSide = 128

	// slowBlock ends a measurement. A block of twice the side takes eight times as long, and drivers reset a card that
	// is busy with one for some seconds.
	slowBlock = 40 * time.Millisecond

	// margin is how many times as fast a card must be. Measurements vary, and tasks share it.
	margin = 1.25
)

// measure times ever larger square products on the card and on the processor.
func (s *Session) measure(t matrix.Type) (a Ability) {
	for side := leastSide; side <= maxSide(t); side *= 2 {
		p := square(t, side)
		card, processor := fastest(s.Multiply, p), fastest(s.checker.multiply, p)
		operations := 2 * math.Pow(float64(side), 3)
		a.Side, a.Speed, a.ProcessorSpeed = side, operations/float64(card), operations/float64(processor)
		if a.Speed < margin*a.ProcessorSpeed {
			a.From = 0
		} else if a.From == 0 {
			a.From = side
		}
		if card > slowBlock || processor > 10*slowBlock {
			break
		}
	}
	return a
}

// fastest is the shorter of two times: the first one pays for fresh pages.
func fastest(multiply func(matrix.Product), p matrix.Product) time.Duration {
	best := time.Duration(math.MaxInt64)
	for range 2 {
		began := time.Now()
		multiply(p)
		best = min(best, max(time.Since(began), 1))
	}
	return best
}

// square is a product of numbers that are ordinary in each type, since some processors are slow with others.
func square(t matrix.Type, side int) matrix.Product {
	filled := func(size int) matrix.Matrix {
		b := matrix.Bytes(make([]float64, side*side*size/8))
		for i := range b {
			b[i] = 0x3c + byte(i%5)
		}
		return matrix.Matrix{Bytes: b, Stride: side}
	}
	factors := filled(t.FactorSize())
	return matrix.Product{Type: t, M: side, N: side, K: side, A: factors, B: factors, C: filled(t.SumSize())}
}
