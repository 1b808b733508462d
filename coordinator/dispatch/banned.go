package dispatch

import (
	"context"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// turnAway answers a banned host, without the log or the stores. A client that is refused goes on computing and keeps
// its results. So one that still has any is told first that nobody waits for them, and hears of the ban at its next call.
func (d *Dispatcher) turnAway(ctx context.Context, c *contact, r *protocol.ExchangeReply) error {
	if len(c.exchange.Held)+len(c.exchange.Reports) == 0 {
		return c.banned
	}
	var answer state.Answer
	for range c.exchange.Reports {
		answer.Acks = append(answer.Acks, byte(protocol.AckGone))
	}
	c.reason = task.ReasonBanned
	err := d.reply(ctx, c, answer, r)
	r.Cancel = append(r.Cancel[:0], c.exchange.Held...) // late ones, too
	return err
}
