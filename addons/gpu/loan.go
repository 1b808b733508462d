package gpu

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/sandbox/offload"
	"github.com/sheafgrid/sheaf/internal/tensor"
)

const (
	// queueTime is how long a task waits for others to leave the card, before it uses the CPU.
	queueTime = 30 * time.Minute
	// graceTime is how long the list of a cancelled task may go on. Then the helper is killed, and other tasks begin again.
	graceTime = time.Second
	// operationsPerUnit is what a unit of work may cost a card. That of a large product costs 32, but other operations
	// use a card far less well, and the desktop uses it too.
	operationsPerUnit = 32 * 200
)

// loan implements offload.Loan.
type loan struct {
	*server
	lender  *Lender
	number  uint32
	share   int64 // of the server's room
	files   []offload.File
	checker *tensor.Checker
}

// Borrow implements offload.Card. Tasks share the card only as far as their limits fit into it together. A larger task
// gets it alone, because its weights may take less room than they count for.
func (l *Lender) Borrow(ctx context.Context, t offload.Task) (offload.Loan, error) {
	begin, _ := json.Marshal(t) // numbers and digests cannot fail
	s := l.serving()
	if s == nil {
		return nil, nil
	}
	if !s.await(ctx) {
		return nil, cmp.Or(ctx.Err(), s.lost())
	}
	queued, cancel := context.WithTimeout(ctx, queueTime)
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)()
	n := &loan{server: s, lender: l, number: s.tasks.Add(1), share: int64(min(t.Room, s.info.Memory)), files: t.Files, checker: t.NewChecker()}
	if s.room.Acquire(queued, n.share) != nil {
		return nil, cmp.Or(ctx.Err(), s.lost())
	}
	if _, err := n.call(ctx, &call{Message: Message{Kind: Begin, Payload: begin}}); err != nil {
		n.leave()
		return nil, err
	}
	return n, nil
}

func (n *loan) leave() {
	n.room.Release(n.share)
	n.idle.Reset(idleTime)
}

// Run implements offload.Loan.
func (n *loan) Run(ctx context.Context, encoded []byte) ([]byte, time.Duration, error) {
	list, cost, err := offload.CheckList(n.checker, encoded)
	if err != nil {
		return nil, 0, err
	}
	c, products := &call{Message: Message{Kind: Run, Payload: encoded}, Cost: cost}, uint64(0)
	for _, op := range list.Ops {
		if op.Code == tensor.Product {
			products++
		} else if op.Code == tensor.Load {
			c.unread += uint64(op.Shape().Stored())
		}
	}
	reply, err := n.call(ctx, c)
	if err != nil {
		return nil, 0, err
	}
	n.lender.mu.Lock()
	defer n.lender.mu.Unlock()
	n.lender.status.Products += products
	n.lender.status.UsedAt = time.Now()
	return reply, c.took, nil
}

// Test implements offload.Loan.
func (n *loan) Test(ctx context.Context) error {
	_, err := n.call(ctx, &call{Message: Message{Kind: Test}})
	return err
}

// End implements offload.Loan. It goes on in the background if ctx ends.
func (n *loan) End(ctx context.Context) error {
	result := make(chan error, 1)
	go func() {
		_, err := n.call(n.ctx, &call{Message: Message{Kind: End}})
		n.leave()
		result <- err
	}()
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// call is a request, with what the helper may do for it.
type call struct {
	Message
	tensor.Cost
	unread uint64 // bytes that it may still ask for

	took    time.Duration // so far
	failure error         // of a file
}

// call waits for the task's turn, and returns the reply to a request.
func (n *loan) call(ctx context.Context, c *call) ([]byte, error) {
	select {
	case n.turn <- struct{}{}:
		defer func() { <-n.turn }()
	case <-n.ctx.Done():
		return nil, offload.ErrLost
	case <-ctx.Done():
		return nil, cmp.Or(n.lost(), ctx.Err())
	}
	running, finished := context.WithCancel(n.ctx)
	defer finished()
	defer context.AfterFunc(ctx, func() {
		if pace.Sleep(running, graceTime) {
			n.stop(nil)
		}
	})()

	switch answer, err := n.converse(ctx, c); {
	case err != nil:
		n.refuse(err) // unless it has been stopped for another reason
	case c.failure != nil:
		return nil, c.failure
	case answer.Kind == Full:
		n.full.Do(n.lender.tellFull)
		return nil, offload.ErrFull
	case answer.Kind == Done && len(answer.Payload) == c.Reply:
		return slices.Clone(answer.Payload), nil
	default:
		n.refuse(fmt.Errorf("an answer of kind %d with %d bytes", answer.Kind, len(answer.Payload)))
	}
	return nil, offload.ErrLost
}

func (l *Lender) tellFull() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.tell(offload.ErrFull)
}

// converse sends a request, gives the helper the bytes that it asks for, and returns its answer.
func (n *loan) converse(ctx context.Context, c *call) (Message, error) {
	patience := n.lender.helper.Patience + time.Duration(min(float64(c.Work)*operationsPerUnit/n.info.Speed, float64(24*time.Hour)))
	c.Task = n.number
	var content []byte
	for next := c.Message; ; {
		began := time.Now()
		answer, err := n.exchange(next, patience)
		c.took += time.Since(began)
		if err != nil || answer.Kind != Read {
			return answer, err
		}
		r, err := c.allow(answer.Payload, n.files)
		if err != nil {
			return answer, err
		}
		content = slices.Grow(content[:0], int(r.Size))[:r.Size]
		next = Message{Kind: Bytes, Payload: content}
		if read, err := n.files[r.File].Content.ReadAt(content, int64(r.Offset)); read < len(content) || ctx.Err() != nil {
			c.failure = cmp.Or(ctx.Err(), err)
			c.unread = 0
			next.Payload = nil
		}
	}
}

// allow decodes a Range, which must lie in one of the task's files. All ranges together must be no more than the list loads.
func (c *call) allow(payload []byte, files []offload.File) (r Range, err error) {
	if _, err := binary.Decode(payload, binary.LittleEndian, &r); err != nil {
		return r, err
	}
	if r.Size == 0 || r.Size > min(c.unread, tensor.MaxData) || r.File >= uint64(len(files)) {
		return r, errors.New("a request for bytes that the list does not load")
	}
	if size := uint64(files[r.File].Size); r.Size > size || r.Offset > size-r.Size {
		return r, errors.New("a request for bytes outside of a file")
	}
	c.unread -= r.Size
	return r, nil
}
