package sandbox

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/internal/sandbox/offload"
	"github.com/sheafgrid/sheaf/internal/tensor"
	"github.com/sheafgrid/sheaf/task"
)

// cardVariable tells a child that its parent may have a card for it.
const cardVariable = "SHEAF_CARD"

const (
	// cardCredit is how long a child may wait for a card in all, before that counts against its limit on time.
	cardCredit = 2 * time.Hour
	// maxCardLosses is how often a task may lose a card before it stays on the CPU.
	maxCardLosses = 8
)

// Place is where a program's tensors may be.
type Place uint8

// The places.
const (
	Anywhere Place = iota // on Runner.Card, or else on the CPU
	OnCPU
	OnCard // the child gets no memory for them, and Run may return offload.ErrLost or offload.ErrFull
)

// offersCard reports whether the child may ask for a card. The files of an archive exist only in the child.
func (r *run) offersCard() bool {
	return !inBrowser && r.Card != nil && r.Place != OnCPU && r.Limits.Tensors > 0 && r.Setup.OrZero().Archive == ""
}

// cardDevice is the child's side of a loan. If the card fails, the parent ends the child.
type cardDevice struct {
	parent *supply
	frame  []byte
}

// borrowCard asks the parent for a card. The answer holds until the program begins again.
func (s *session) borrowCard() (_ tensor.Device, lent bool) {
	var answer [1]byte
	if os.Getenv(cardVariable) != "" {
		s.pieces.ask(frameBorrow, newFrame(0), answer[:])
	}
	return &cardDevice{parent: s.pieces, frame: newFrame(0)}, answer[0] == 1
}

// Run implements tensor.Device.
func (d *cardDevice) Run(l tensor.List, reply []byte) error {
	d.frame = offload.AppendList(d.frame[:frameHead], l)
	d.parent.ask(frameList, d.frame, reply)
	return nil
}

// cardDesk is the parent's side. Only the goroutine that reads the child's frames uses it.
type cardDesk struct {
	ctx     context.Context
	card    offload.Card
	place   Place
	task    offload.Task
	loan    offload.Loan // nil while the program has no tensors on the card
	answers io.Writer
	wall    *wall
	credit  time.Duration // what is left of cardCredit

	untested bool // the card has run a list since its last test

	feed    *feed
	piece   []byte // the last one that was fetched, with which the next read usually starts
	fetched need
}

// openCardDesk serves a child until ctx ends. It returns a function that gives the card back.
func (r *run) openCardDesk(ctx context.Context, answers io.Writer, wall *wall, feed *feed) (giveBack func() error) {
	if !r.offersCard() {
		return func() error { return nil }
	}
	d := &cardDesk{ctx: ctx, card: r.Card, place: r.Place, task: offload.Task{Room: r.Limits.Tensors}, answers: answers, wall: wall, credit: cardCredit, feed: feed}
	for i, in := range r.Inputs {
		if in.Origin == "" {
			in.Origin = rand.Text()
		}
		key := task.Sum(fmt.Appendf(nil, "%s %d %s", in.Digest, in.Size, in.Origin))
		d.task.Files = append(d.task.Files, offload.File{Key: key, Size: in.Size, Content: cardFile{d, i}})
	}
	r.card = d
	return d.endLoan
}

// serve sees each of the child's frames first. Nothing that a card has computed is kept before the card has passed its
// test again.
func (d *cardDesk) serve(kind frameKind, payload []byte) error {
	switch {
	case kind == frameBorrow && d != nil:
		return d.borrow()
	case kind == frameList && d != nil && d.loan != nil:
		return d.run(payload)
	case kind == frameBorrow, kind == frameList:
		return fmt.Errorf("%w: GPU request from a task that has no GPU", ErrBadReply)
	case d == nil || d.loan == nil:
	case kind == frameOutcome:
		defer d.wait()(0)
		return d.endLoan()
	case kind == frameState && d.untested:
		defer d.wait()(0)
		d.untested = false
		return d.loan.Test(d.ctx)
	}
	return nil
}

func (d *cardDesk) borrow() (err error) {
	defer d.wait()(0)
	if err := d.endLoan(); err != nil {
		return err
	}
	d.loan, err = d.card.Borrow(d.ctx, d.task)
	if err == nil && d.loan == nil && d.place == OnCard {
		return offload.ErrLost
	}
	if err == nil {
		d.answer([]byte{bit(d.loan != nil)})
	}
	return err
}

func (d *cardDesk) run(list []byte) error {
	d.untested = true
	done := d.wait()
	reply, took, err := d.loan.Run(d.ctx, list)
	done(took)
	if errors.Is(err, tensor.ErrInvalid) || errors.Is(err, tensor.ErrMemory) {
		return fmt.Errorf("%w: %w", ErrBadReply, err) // the child checks its lists first
	}
	if err == nil {
		d.answer(reply)
	}
	return err
}

func (d *cardDesk) endLoan() error {
	loan := d.loan
	if loan == nil {
		return nil
	}
	d.loan = nil
	return loan.End(d.ctx)
}

func (d *cardDesk) answer(b []byte) {
	_ = writeFrame(d.answers, frameCard, append(newFrame(len(b)), b...)) // if the child has ended, the next read says so
}

// wait stops the limit on time while the credit lasts. done is told how much of the wait was the task's own work. That
// is charged only then, so that a card which hangs cannot make a task exceed its limit.
func (d *cardDesk) wait() (done func(own time.Duration)) {
	began := time.Now()
	d.wall.pause()
	spent := time.AfterFunc(d.credit, d.wall.resume)
	return func(own time.Duration) {
		d.credit -= time.Since(began) - own
		if spent.Stop() {
			d.wall.charge(own)
			d.wall.resume()
		}
	}
}

// cardFile reads an input for the card, without the child.
type cardFile struct {
	desk  *cardDesk
	input int
}

// ReadAt reads bytes that lie within the input. Its errors wrap ErrInput.
func (f cardFile) ReadAt(b []byte, offset int64) (n int, err error) {
	in := &f.desk.feed.inputs[f.input]
	if !in.pieced() {
		n, err = io.ReadFull(io.NewSectionReader(in.Content, offset, int64(len(b))), b)
	}
	for n < len(b) && err == nil {
		at := offset + int64(n)
		err = f.desk.fetch(need{f.input, at / task.PieceSize})
		if err == nil {
			n += copy(b[n:], f.desk.piece[at%task.PieceSize:])
		}
	}
	if err != nil {
		return n, inputError(in, offset+int64(n), err)
	}
	return n, nil
}

func (d *cardDesk) fetch(n need) error {
	if d.piece != nil && d.fetched == n {
		return nil
	}
	_, size := d.feed.inputs[n.input].piece(n.piece)
	d.piece = slices.Grow(d.piece[:0], int(size))[:size]
	d.fetched = n
	return d.feed.fetch(d.ctx, d.feed.count(n), d.piece, d.wall)
}
