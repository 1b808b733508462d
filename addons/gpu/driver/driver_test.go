package driver_test

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"github.com/sheafgrid/sheaf/addons/gpu"
	"github.com/sheafgrid/sheaf/addons/gpu/driver"
	"github.com/sheafgrid/sheaf/internal/sandbox/offload"
	"github.com/sheafgrid/sheaf/internal/tensor"
	"github.com/sheafgrid/sheaf/internal/tensor/sample"
	"github.com/sheafgrid/sheaf/lab/gputest"
)

// requests begins a task with a little room, and sends it a list that creates so many rows.
func requests(rows uint32) []byte {
	var sent bytes.Buffer
	pipes, b := gpu.Pipes{Out: &sent}, sample.NewBuilder(1)
	b.Floats(rows, 16)
	for _, m := range []gpu.Message{{Kind: gpu.Begin, Payload: []byte(`{"Room":1000}`)}, {Kind: gpu.Run, Payload: offload.AppendList(nil, b.List)}, {Kind: gpu.End}} {
		_ = pipes.Send(m) // a buffer cannot fail
	}
	return sent.Bytes()
}

// serve returns the kinds of a helper's messages. Its card is small, so that no request can exhaust the test's memory.
func serve(requests []byte) (kinds []gpu.Kind, err error) {
	small := func(o gpu.Options) (driver.Card, error) {
		card, err := gputest.None.Card(o)
		roomy := card.Begin
		full, _ := gputest.Full.Card(o)
		card.Begin = func(t offload.Task) driver.Device {
			if t.Room > sample.Room && (len(t.Files) == 0 || t.Files[0].Size > 0) {
				return full.Begin(t)
			}
			return roomy(t)
		}
		return card, err
	}
	var replies bytes.Buffer
	err = driver.Run(small, []string{gpu.Protocol, "{}"}, bytes.NewReader(requests), &replies)
	for pipes := (gpu.Pipes{In: &replies}); replies.Len() > 0; {
		m, _ := pipes.Receive() // a broken message has no kind
		kinds = append(kinds, m.Kind)
	}
	return kinds, err
}

func TestTheHelperChecksListsItself(t *testing.T) {
	if kinds, err := serve(requests(1)); err != nil || !slices.Equal(kinds, slices.Repeat([]gpu.Kind{gpu.Done}, 4)) {
		t.Error(kinds, err)
	}
	if kinds, err := serve(requests(100)); !errors.Is(err, tensor.ErrMemory) || len(kinds) != 2 {
		t.Error(kinds, err)
	}
}

func FuzzRequests(f *testing.F) {
	f.Add(requests(1))
	f.Add(requests(1)[:100])
	f.Fuzz(func(t *testing.T, b []byte) {
		kinds, _ := serve(b)
		if len(kinds) == 0 || slices.Min(kinds) < gpu.Done || slices.Contains(kinds, gpu.Bytes) {
			t.Errorf("it answered %v", kinds)
		}
	})
}
