package exporter

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/metrics"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// reasons are why a host may get fewer tasks than it wants.
var reasons = [...]task.Reason{
	task.ReasonNoJobs, task.ReasonNotAllowed, task.ReasonAllGiven, task.ReasonInFlight, task.ReasonHostFull, task.ReasonGaveBack,
	task.ReasonMemory, task.ReasonNative, task.ReasonPlatform, task.ReasonClass, task.ReasonImage, task.ReasonStarting, task.ReasonOverloaded,
}

// counts is what this node has answered since its start. Counting takes only atomic additions.
type counts struct {
	exchanges  metrics.Durations // answered, refused ones included
	acks       [protocol.AckRefused + 1]atomic.Uint64
	attempts   atomic.Uint64 // handed out
	short      [len(reasons)]atomic.Uint64
	refusals   [protocol.CodeChecking + 1]atomic.Uint64
	otherCodes atomic.Uint64
}

// Refused counts a refusal.
func (c *counts) Refused(code protocol.Code) {
	if int(code) < len(c.refusals) {
		c.refusals[code].Add(1)
	} else {
		c.otherCodes.Add(1)
	}
}

// Answered counts an exchange, and what it was answered with.
func (c *counts) Answered(since time.Time, r *protocol.ExchangeReply) {
	c.exchanges.Since(since)
	if r == nil {
		return
	}
	for _, a := range r.Acks {
		if int(a) < len(c.acks) {
			c.acks[a].Add(1)
		}
	}
	c.attempts.Add(uint64(len(r.Attempts)))
	if k := slices.Index(reasons[:], r.Reason); k >= 0 {
		c.short[k].Add(1)
	}
}
