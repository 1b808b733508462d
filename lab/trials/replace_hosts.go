package trials

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// replaceOutput is what every host returns for a task: bytes that nobody can
// compress, the same on each, and another string for every task.
func replaceOutput(index uint64, sum task.Digest) []byte {
	size := 100
	switch {
	case index%512 == 7:
		size = 3 << 19
	case index%16 == 3:
		size = 64<<10 + int(index%17)*14_000
	}
	b := make([]byte, size)
	_, _ = rand.NewChaCha8(sum).Read(b) // never fails
	return b
}

// replaceHost returns outputs of all sizes, and keeps a receipt for each accepted report.
type replaceHost struct {
	*simulatedHost
	test     *replaceTest
	receipts map[task.AttemptID]task.Digest // of the list of outputs
}

var replaceFacts = hostFacts(16)

const (
	replaceWant = 8                      // tasks in each exchange
	replacePace = 400 * time.Millisecond // between exchanges, so that the job outlasts the replacements
)

// run exchanges until the job is done.
func (h *replaceHost) run(ctx context.Context) {
	defer h.remote.Close()
	var held []protocol.Attempt
	for !h.test.done.Load() {
		held = h.exchange(ctx, held)
		pause := replacePace
		if h.test.hurry.Load() && len(held) > 0 {
			pause = time.Millisecond
		}
		pace.Sleep(ctx, pause)
		must(ctx.Err())
	}
}

// exchange reports the results of the given attempts, and returns new attempts.
func (h *replaceHost) exchange(ctx context.Context, held []protocol.Attempt) []protocol.Attempt {
	var reports []protocol.Report
	for _, a := range held {
		reports = append(reports, h.report(ctx, &a))
	}
	reply := get(h.request(ctx, protocol.PurposeExchange, protocol.Exchange{Reports: reports, Want: replaceWant, AllowAll: true, Facts: replaceFacts})).Exchange
	if reply == nil || len(reply.Acks) != len(reports) {
		failf("the response does not match the exchange")
	}
	for i, ack := range reply.Acks {
		switch ack {
		case protocol.AckAccepted:
			h.receipts[held[i].ID] = task.Sum(reports[i].Outputs)
			h.test.accepted.Add(1)
		case protocol.AckRefused:
			h.test.Problem("the report of attempt %d was refused, as if its upload had been lost", held[i].ID)
		}
	}
	return reply.Attempts
}

// report makes up a result, and uploads it if it is too large for an exchange.
func (h *replaceHost) report(ctx context.Context, a *protocol.Attempt) protocol.Report {
	out := replaceOutput(a.Task.Index, a.Task.Sum())
	list := task.OutputList{{Name: task.OutputStdout, Size: int64(len(out)), Digest: task.Sum(out)}}
	r := protocol.Report{Attempt: a.ID, Task: a.Task.Sum(), Work: 5_000_000, Outputs: list.Encode()}
	if len(out) <= protocol.MaxInline {
		r.Inline = [][]byte{out}
	} else {
		must(h.remote.UploadOutput(ctx, h.key, a.ID, list[0].Digest, list[0].Size, opener(out)))
	}
	return r
}
