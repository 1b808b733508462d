// Package offload declares what the sandbox and the client need from a graphics card, to which programs can offload
// their matrix products. The gpu add-on implements it.
//
// A sandbox process never talks to a card's driver. It puts blocks of a product in shared memory and sends requests to
// its parent, which validates them. It then checks the results itself.
package offload

import (
	"context"
	"os"
	"time"

	"github.com/sheafgrid/sheaf/internal/matrix"
)

// Card is a machine's graphics card, shared by all its tasks. It is safe for concurrent use.
type Card interface {
	// Allow sets the mode, and whether the owner's limits allow the card to be used now.
	Allow(mode Mode, now bool)
	// Status reports the card's speed and use, or why it is unavailable.
	Status() Status
	// Share lends the card to one sandbox process, which must inherit memory. The loan owns that file. Both are nil if
	// the card is unavailable, which is never a reason for a task to fail.
	Share(ctx context.Context) (loan Loan, memory *os.File)
}

// Mode is whether a card is used. The zero value is Off.
type Mode uint8

// The modes.
const (
	Off    Mode = iota
	Faster      // for the products at which it beats the processor
	Always      // for all that it can compute, even if it is slow or software
)

// Status is what became of a card.
type Status struct {
	Card     string    // its name; empty: none is chosen
	Speed    float64   // in 10⁹ int8 operations a second; 0 if it gets no such products
	Err      error     // why there is no card, or why it was dropped
	Products uint64    // that it computed
	UsedAt   time.Time // when it computed the last block
}

// Loan is the parent's side of one task's use of a card.
type Loan interface {
	// Answer carries out an untrusted request. It returns an error for one that no honest process sends.
	Answer(r Request, payload []byte) ([]byte, error)
	Close()
}

// Request is what a sandbox process asks of a card. Its value is also the kind of the frame that carries it.
type Request byte

// The requests.
const (
	AskOffer Request = 'A' // which products does the card accept now?
	Compute  Request = 'B' // compute the block that is in shared memory
	Refute   Request = 'X' // the last block was wrong
)

// The largest payloads, in bytes.
const (
	MaxRequest = 8
	MaxAnswer  = 4 * len(matrix.Types)
)

// Ask sends a request to the parent, and waits until the parent has filled answer.
type Ask func(r Request, payload, answer []byte)

// Attach is the child's side of a loan. It maps memory, and returns a function that multiplies on the card when it can,
// and with processor otherwise. Attach runs before the process is confined, and must not leave any file open.
type Attach func(memory *os.File, ask Ask, processor func(matrix.Product)) func(matrix.Product)
