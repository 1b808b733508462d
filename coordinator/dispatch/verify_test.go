package dispatch

import (
	"context"
	"log/slog"
	"testing"

	"github.com/sheafgrid/sheaf/internal/wire"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

// countedOutputs counts the blobs that were stored last.
type countedOutputs struct {
	noOutputs
	stored int
}

func (o *countedOutputs) PutBatch(_ context.Context, blobs []storage.Small) error {
	o.stored = len(blobs)
	return nil
}

// T3: who reports a result without its bytes is refused, whether somebody returned the same or
// not. Who has them is accepted, and something is stored, also where the result is known: the
// answer takes as long.
func TestT3EachHostShowsItsOutputs(t *testing.T) {
	for name, c := range map[string]struct {
		first, second string // what the hosts return
		bytes         bool   // the second one sends them
		want          protocol.Ack
		stored        int // list and output, where they are new
	}{
		"the same":                {"prime", "prime", true, protocol.AckAccepted, 1},
		"another":                 {"prime", "composite", true, protocol.AckAccepted, 2},
		"the same, guessed":       {"prime", "prime", false, protocol.AckRefused, 0},
		"another, guessed":        {"prime", "composite", false, protocol.AckRefused, 0},
		"the same, it is nothing": {"", "", false, protocol.AckAccepted, 1},
		"another, it is nothing":  {"prime", "", false, protocol.AckAccepted, 1},
	} {
		f := newFleet(t, 1, 0, 2)
		f.submit(t, 0, 1, task.Check{Replicate: 2, MaxAttempts: 16})
		var outputs countedOutputs
		d := New(loneNode{f.state}, &outputs, NewTasks(noOutputs{}), f.rnd, slog.New(slog.DiscardHandler))
		var given [2][]protocol.Attempt
		for h := range given {
			var x protocol.ExchangeReply
			if err := d.Exchange(t.Context(), f.exchange(h, nil), &x); err != nil || len(x.Attempts) != 1 {
				t.Fatalf("%s: %d attempts, %v", name, len(x.Attempts), err)
			}
			given[h] = x.Attempts
		}
		report := func(h int, out string, bytes bool) protocol.Ack {
			e := f.exchange(h, given[h])
			var sent protocol.Exchange
			if err := wire.Unmarshal(e.Payload, &sent); err != nil {
				t.Fatal(err)
			}
			r := &sent.Reports[0]
			r.Outputs, r.Inline = task.OutputList{}.Encode(), nil
			if out != "" {
				r.Outputs = task.OutputList{{Name: task.OutputStdout, Size: int64(len(out)), Digest: task.Sum([]byte(out))}}.Encode()
			}
			if bytes {
				r.Inline = [][]byte{[]byte(out)}
			}
			e.Payload = wire.Marshal(&sent)
			var x protocol.ExchangeReply
			if err := d.Exchange(t.Context(), e, &x); err != nil || len(x.Acks) != 1 {
				t.Fatalf("%s: acknowledged %v, %v", name, x.Acks, err)
			}
			return x.Acks[0]
		}
		if got := report(0, c.first, c.first != ""); got != protocol.AckAccepted {
			t.Fatalf("%s: the first result is %v", name, got)
		}
		if got := report(1, c.second, c.bytes); got != c.want || outputs.stored != c.stored {
			t.Errorf("%s: the second result is %v with %d blobs stored, want %v with %d", name, got, outputs.stored, c.want, c.stored)
		}
	}
}
