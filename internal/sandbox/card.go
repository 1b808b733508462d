package sandbox

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"time"

	"github.com/sheafgrid/sheaf/internal/matrix"
	"github.com/sheafgrid/sheaf/internal/sandbox/offload"
)

// cardVariable tells a child the number of the file that it shares with a helper.
const cardVariable = "SHEAF_CARD"

// cardCredit is for how long in all a task's limit on time stands still while it waits for a card. That covers a helper
// that starts slowly or hangs, and leaves an end to a child that asks for ever.
const cardCredit = 2 * time.Minute

// cardDesk is the parent's side.
type cardDesk struct {
	loan    offload.Loan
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
		_ = writeFrame(d.answers, frameCard, append(newFrame(len(answer)), answer...)) // if the child has ended, the next read says so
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
	return d.loan.Answer(offload.Request(kind), payload)
}

// withCard puts a card in front of the processor, if this child has inherited memory for one. It closes that file,
// because a confined process must have none open.
func (s *session) withCard(processor func(matrix.Product)) (func(matrix.Product), error) {
	number, err := strconv.Atoi(os.Getenv(cardVariable))
	if err != nil {
		return processor, nil
	}
	file := os.NewFile(uintptr(number), "shared memory")
	defer file.Close()
	if s.extensions.Card == nil {
		return nil, fmt.Errorf("%w: this program was built without support for GPUs", ErrEngine)
	}
	ask := func(r offload.Request, payload, answer []byte) {
		s.pieces.ask(frameKind(r), append(newFrame(len(payload)), payload...), answer)
	}
	return s.extensions.Card(file, ask, processor), nil
}
