package trials

import (
	"bytes"
	"context"
	"errors"
	"io"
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

var replaceFacts = protocol.HostFacts{Client: "bench", OS: "linux", Arch: "amd64", Cores: 16, Memory: 1 << 30}

const (
	replaceWant = 8                      // tasks in each exchange
	replacePace = 400 * time.Millisecond // between exchanges, so that the job outlasts the replacements
)

// run exchanges until the job is done.
func (h *replaceHost) run(ctx context.Context) error {
	defer h.remote.Close()
	var held []protocol.Attempt
	for !h.test.done.Load() {
		var err error
		held, err = h.exchange(ctx, held)
		if err != nil {
			return err
		}
		pause := replacePace
		if h.test.hurry.Load() && len(held) > 0 {
			pause = time.Millisecond
		}
		if !pace.Sleep(ctx, pause) {
			return ctx.Err()
		}
	}
	return nil
}

// exchange reports the results of the given attempts, and returns new attempts.
func (h *replaceHost) exchange(ctx context.Context, held []protocol.Attempt) ([]protocol.Attempt, error) {
	reports := make([]protocol.Report, len(held))
	for i := range held {
		var err error
		reports[i], err = h.report(ctx, &held[i])
		if err != nil {
			return nil, err
		}
	}
	reply, err := h.request(ctx, protocol.PurposeExchange, protocol.Exchange{Reports: reports, Want: replaceWant, AllowAll: true, Facts: replaceFacts})
	if err != nil {
		return nil, err
	}
	if reply.Exchange == nil || len(reply.Exchange.Acks) != len(reports) {
		return nil, errors.New("the response does not match the exchange")
	}
	for i, ack := range reply.Exchange.Acks {
		switch ack {
		case protocol.AckAccepted:
			h.receipts[held[i].ID] = task.Sum(reports[i].Outputs)
			h.test.accepted.Add(1)
		case protocol.AckRefused:
			h.test.Problem("the report of attempt %d was refused, as if its upload had been lost", held[i].ID)
		}
	}
	return reply.Exchange.Attempts, nil
}

// report makes up a result, and uploads it if it is too large for an exchange.
func (h *replaceHost) report(ctx context.Context, a *protocol.Attempt) (protocol.Report, error) {
	out := replaceOutput(a.Task.Index, a.Task.Sum())
	list := task.OutputList{{Name: task.OutputStdout, Size: int64(len(out)), Digest: task.Sum(out)}}
	r := protocol.Report{Attempt: a.ID, Task: a.Task.Sum(), Work: 5_000_000, Outputs: list.Encode()}
	if len(out) <= protocol.MaxInline {
		r.Inline = [][]byte{out}
		return r, nil
	}
	return r, h.remote.UploadOutput(ctx, h.key, a.ID, list[0].Digest, list[0].Size, func() (io.ReadCloser, error) {
		return io.NopCloser(bytes.NewReader(out)), nil
	})
}
