package loadgen

import (
	"bytes"
	"cmp"
	"reflect"
	"slices"
	"testing"

	"github.com/sheafgrid/sheaf/internal/wire"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// sampleReply is an answer with everything in it.
func sampleReply(n int) *protocol.Reply {
	x := &protocol.ExchangeReply{
		Acks: []protocol.Ack{1, 2, 6}, Cancel: []task.AttemptID{7, 1 << 50}, Reason: task.ReasonAllGiven, AfterMillis: 100, NextMillis: 1999,
		Time: 1 << 41, Members: []protocol.Member{{Node: "n1", URL: "http://127.0.0.1:1"}, {Node: "n2", URL: "http://127.0.0.1:2"}}, Leader: "n2",
	}
	for i := range n {
		t := task.Task{
			Job: task.JobID{byte(9 + i%3)}, Index: uint64(i) * 70_000, Program: task.Digest{1}, Meter: 1, Args: []string{"from", "to"}, Seed: 1 << 63,
			Inputs: []task.InputRange{{Path: "a", Offset: 1, Length: 2}},
			Limits: task.Limits{Work: 1, Memory: 1 << 20, Wall: 1000, Deadline: 60_000},
		}
		x.Attempts = append(x.Attempts, protocol.Attempt{ID: task.AttemptID(i + 100), Task: t, Sum: t.Sum(), DeadlineMillis: 60_000, Version: protocol.Signed{Project: "p", App: "a", Signature: make([]byte, 64)}})
	}
	return &protocol.Reply{Exchange: x}
}

// same compares what a host has read with what package protocol reads.
func same(t *testing.T, r *reply, want *protocol.Reply) {
	t.Helper()
	if !reflect.DeepEqual(r.Refused, want.Error) {
		t.Errorf("got the refusal %+v, want %+v", r.Refused, want.Error)
	}
	got, x := &r.Exchange, cmp.Or(want.Exchange, &protocol.ExchangeReply{})
	if !slices.Equal(got.Acks, x.Acks) || got.Leader != x.Leader || len(got.Attempts) != len(x.Attempts) {
		t.Fatalf("got %+v, want %+v", got, x)
	}
	for i, a := range got.Attempts {
		if w := x.Attempts[i]; a.ID != w.ID || a.Sum != w.Sum || a.Index != w.Task.Index || got.Levels[a.Level].Job != w.Task.Job {
			t.Errorf("got the attempt %+v, want %+v", a, w)
		}
	}
}

// payload is what stands in the frame of a reply.
func payload(r *protocol.Reply) []byte {
	_, b, err := wire.Open(r.Encode(), protocol.MaxReply)
	if err != nil {
		panic(err)
	}
	return b
}

func TestReadsWhatTheProtocolWrites(t *testing.T) {
	var r reply // used again for each
	for _, want := range []*protocol.Reply{
		sampleReply(0), sampleReply(1), sampleReply(256), sampleReply(3),
		{Error: protocol.Refuse(protocol.CodeNoLeader, "wait")},
		{Done: &protocol.Done{Time: 7}},
	} {
		if err := r.decode(payload(want)); err != nil {
			t.Fatal(err)
		}
		same(t, &r, want)
	}
}

func TestRefusesWhatIsNoReply(t *testing.T) {
	whole := payload(sampleReply(2))
	for name, b := range map[string][]byte{
		"nothing":              {},
		"cut short":            whole[:len(whole)-1],
		"something behind":     append(slices.Clone(whole), 0),
		"a number":             {7},
		"a list of 2^32":       {0x81, 0xa1, 'x', 0x81, 0xa1, 'a', 0xdd, 0xff, 0xff, 0xff, 0xff},
		"a checksum too short": {0x81, 0xa1, 'x', 0x81, 0xa1, 'a', 0x91, 0x81, 0xa1, 's', 0xc4, 1, 0},
		"a float":              {0x81, 0xa1, 'x', 0x81, 0xa1, 'a', 0x91, 0x81, 0xa1, 'i', 0xcb, 0, 0, 0, 0, 0, 0, 0, 0},
		"deep nesting":         append([]byte{0x81, 0xa1, 'z'}, bytes.Repeat([]byte{0x91}, 1<<20)...),
	} {
		var r reply
		if err := r.decode(b); err == nil {
			t.Errorf("%s: got %+v, want an error", name, r)
		}
	}
}

func FuzzReply(f *testing.F) {
	f.Add(payload(sampleReply(0)))
	f.Add(payload(sampleReply(3)))
	f.Add(payload(&protocol.Reply{Error: protocol.Refuse(protocol.CodeOverloaded, "later")}))
	f.Fuzz(func(t *testing.T, b []byte) {
		var r reply
		err := r.decode(b)
		want, wireErr := protocol.DecodeReply(wire.Seal(protocol.FrameReply, b))
		if err == nil && wireErr == nil {
			same(t, &r, want)
		}
	})
}

func BenchmarkExchange(b *testing.B) {
	answer := payload(sampleReply(32))
	var r reply
	b.ReportAllocs()
	for b.Loop() {
		x := protocol.Exchange{Reports: make([]protocol.Report, 32)}
		for i := range x.Reports {
			x.Reports[i] = new(attempt).report(DefaultOutputSize)
		}
		wire.Marshal(&x)
		if err := r.decode(answer); err != nil {
			b.Fatal(err)
		}
	}
}
