package sandbox

import (
	"context"
	"errors"
	"io"
	"os"
	"strconv"
	"time"

	"github.com/sheafgrid/sheaf/addons/gpu"
	"github.com/sheafgrid/sheaf/internal/matrix"
)

// A child never meets a graphics card's helper. It shares memory with it, and asks its parent, which checks each block's
// sizes and passes them on. The child checks the results (gpu.Multiplier).

// cardVariable tells a child the number of the file that it shares with a helper.
const cardVariable = "SHEAF_CARD"

// borrowCard is nil where the processor computes all: a card is never a reason for a task to fail.
func (r *run) borrowCard(ctx context.Context) *gpu.Loan {
	if r.native() || r.inspect {
		return nil
	}
	loan, _ := r.Card.Borrow(ctx)
	return loan
}

// cardCredit is for how long in all a task's limit on time stands still while it waits for a card. That covers a helper
// that starts slowly or hangs, and leaves an end to a child that asks for ever.
const cardCredit = 2 * time.Minute

// cardDesk is the parent's side.
type cardDesk struct {
	loan    *gpu.Loan
	answers io.Writer
	wall    *wall
	credit  time.Duration // what is left of cardCredit
}

// serve does what a child asks for, and answers. It refuses what no honest child asks.
func (d *cardDesk) serve(kind frameKind, payload []byte) error {
	if d == nil || inBrowser {
		return errors.New("GPU request from a task that has no GPU")
	}
	answer, err := d.answer(kind, payload)
	if err == nil {
		_ = writeFrame(d.answers, frameCard, answer) // if the child has ended, the next read says so
	}
	return err
}

func (d *cardDesk) answer(kind frameKind, payload []byte) ([]byte, error) {
	if d.credit > 0 {
		began := time.Now()
		d.wall.pause()
		defer d.wall.resume()
		defer func() { d.credit -= time.Since(began) }()
	}
	switch kind {
	case frameAskOffer:
		return d.loan.Offer().Append(newFrame(gpu.OfferSize)), nil
	case frameRefute:
		d.loan.Refute()
		return newFrame(0), nil
	}
	b, err := gpu.DecodeBlock(payload)
	if err != nil {
		return nil, err
	}
	return append(newFrame(1), bit(d.loan.Compute(b))), nil
}

// withCard puts a card before the processor, if this child was born with memory for one. It maps that and closes its
// file: behind the walls no file is open, and none can be mapped.
func withCard(processor func(matrix.Product), s *supply) func(matrix.Product) {
	number, err := strconv.Atoi(os.Getenv(cardVariable))
	if err != nil {
		return processor
	}
	file := os.NewFile(uintptr(number), "shared memory")
	defer file.Close()
	memory, err := gpu.MapMemory(file)
	if err != nil {
		return processor
	}
	return gpu.NewMultiplier(cardLink{s}, memory, processor, gpu.Unguessable()).Multiply
}

// cardLink is the child's side: a gpu.Link through its parent.
type cardLink struct{ *supply }

// Offer is what the card takes now.
func (l cardLink) Offer() gpu.Offer {
	answer := make([]byte, gpu.OfferSize)
	l.ask(frameAskOffer, newFrame(0), answer)
	offer, _ := gpu.DecodeOffer(answer) // one that is refused offers nothing
	return offer
}

// Compute reports whether the card computed a block.
func (l cardLink) Compute(b gpu.Block) bool {
	answer := make([]byte, 1)
	l.ask(frameBlock, b.Append(newFrame(gpu.BlockSize)), answer)
	return answer[0] == 1
}

// Refute says that the last block is wrong.
func (l cardLink) Refute() { l.ask(frameRefute, newFrame(0), nil) }
