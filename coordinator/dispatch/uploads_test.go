package dispatch

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/private"
	"github.com/sheafgrid/sheaf/internal/wire"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// askedOutputs records how many digests each question had.
type askedOutputs struct {
	awaited
	questions []int
}

func (o *askedOutputs) Missing(ctx context.Context, digests []task.Digest) ([]task.Digest, error) {
	o.questions = append(o.questions, len(digests))
	return o.awaited.Missing(ctx, digests)
}

// The uploads of all reports are looked for together. A report that lacks one is refused, and the rest of its list is
// not looked for.
func TestR1UploadsAreCheckedTogether(t *testing.T) {
	f := newFleet(t, 1, 0, 1)
	f.submit(t, 0, 1000, task.Check{Replicate: 1, MaxAttempts: 16})
	outputs := &askedOutputs{awaited: awaited{here: map[task.Digest]bool{}}}
	d := New(loneNode{f.state}, outputs, NewTasks(noOutputs{}), f.rnd, slog.New(slog.DiscardHandler))
	var x protocol.ExchangeReply
	if err := d.Exchange(t.Context(), f.exchange(0, nil), &x); err != nil || len(x.Attempts) < 4 {
		t.Fatalf("%d attempts, %v", len(x.Attempts), err)
	}
	e := f.exchange(0, x.Attempts[:4])
	var sent protocol.Exchange
	if err := wire.Unmarshal(e.Payload, &sent); err != nil {
		t.Fatal(err)
	}
	for i, c := range []struct{ files, uploaded int }{{1, 1}, {10, 9}, {100, 0}, {10, 10}} {
		var list task.OutputList
		for k := range c.files {
			digest := task.Sum(fmt.Appendf(nil, "%d %d", i, k))
			list = append(list, task.OutputFile{Name: fmt.Sprintf("out/%03d", k), Size: int64(protocol.MaxInline/c.files + 1), Digest: digest})
			outputs.here[digest] = k < c.uploaded
			outputs.here[private.AttemptReceipt(f.state, x.Attempts[i].ID, digest).Digest] = k < c.uploaded
		}
		sent.Reports[i].Outputs, sent.Reports[i].Inline = list.Encode(), nil
	}
	e.Payload = wire.Marshal(&sent)
	if err := d.Exchange(t.Context(), e, &x); err != nil {
		t.Fatal(err)
	}
	if want := []protocol.Ack{protocol.AckAccepted, protocol.AckRefused, protocol.AckRefused, protocol.AckAccepted}; !slices.Equal(x.Acks, want) {
		t.Errorf("got %v, want %v", x.Acks, want)
	}
	if want := []int{2 + 4 + 4 + 4, 8 + 8, 8}; !slices.Equal(outputs.questions, want) { // each file has a receipt
		t.Errorf("the questions had %v digests, want %v", outputs.questions, want)
	}
}
