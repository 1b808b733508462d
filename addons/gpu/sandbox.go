package gpu

import (
	"context"
	"os"

	"github.com/sheafgrid/sheaf/internal/matrix"
	"github.com/sheafgrid/sheaf/internal/sandbox/offload"
)

// Share lends the card to a sandbox process. It implements offload.Card.
func (l *Lender) Share(ctx context.Context) (offload.Loan, *os.File) {
	loan, _ := l.Borrow(ctx) // without a loan, the CPU computes everything
	if loan == nil {
		return nil, nil
	}
	return loan, loan.Memory
}

// Answer validates and carries out a request from a sandbox process.
func (l *Loan) Answer(r offload.Request, payload []byte) ([]byte, error) {
	switch r {
	case offload.AskOffer:
		return l.Offer().Append(nil), nil
	case offload.Refute:
		l.Refute()
		return nil, nil
	}
	b, err := DecodeBlock(payload)
	if err != nil {
		return nil, err
	}
	if l.Compute(b) {
		return []byte{1}, nil
	}
	return []byte{0}, nil
}

// Attach connects a sandbox process to the card that its parent has lent it. It is an offload.Attach.
func Attach(file *os.File, ask offload.Ask, processor func(matrix.Product)) func(matrix.Product) {
	memory, err := MapMemory(file)
	if err != nil {
		return processor
	}
	return NewMultiplier(parentLink(ask), memory, processor, unguessable()).Multiply
}

// parentLink is a Link to a Loan in the parent process.
type parentLink offload.Ask

// Offer returns which products the card accepts now.
func (ask parentLink) Offer() Offer {
	answer := make([]byte, offload.MaxAnswer)
	ask(offload.AskOffer, nil, answer)
	offer, _ := DecodeOffer(answer) // an invalid offer accepts nothing
	return offer
}

// Compute reports whether the card computed a block.
func (ask parentLink) Compute(b Block) bool {
	answer := make([]byte, 1)
	ask(offload.Compute, b.Append(nil), answer)
	return answer[0] == 1
}

// Refute reports that the last block was wrong.
func (ask parentLink) Refute() { ask(offload.Refute, nil, nil) }
