package dispatch

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/internal/wire"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

func TestOnlyTheHostOfAnAttemptLeavesALog(t *testing.T) {
	f := newFleet(t, 1, 0, 2)
	f.submit(t, 0, 1000, task.Check{Replicate: 1, MaxAttempts: 16})
	d := New(&loneNode{f.state}, noOutputs{}, NewTasks(noOutputs{}), f.rnd, slog.New(slog.DiscardHandler))
	var given protocol.ExchangeReply
	if err := d.Exchange(t.Context(), f.exchange(0, nil), &given); err != nil {
		t.Fatal(err)
	}
	id := given.Attempts[0].ID
	attempt, _ := f.state.Attempt(id)
	stage, index := attempt.Stage, uint64(attempt.Index)
	report := func(host int) (protocol.TaskLog, bool) {
		e := f.exchange(host, nil)
		var x protocol.Exchange
		if err := wire.Unmarshal(e.Payload, &x); err != nil {
			t.Fatal(err)
		}
		x.Reports = []protocol.Report{{Attempt: id, Failure: protocol.FailureWall, Log: &task.Log{Stdout: strings.Repeat("x", 1<<20) + "\x1bend"}}}
		e.Payload = wire.Marshal(&x)
		if err := d.Exchange(t.Context(), e, new(protocol.ExchangeReply)); err != nil {
			t.Fatal(err)
		}
		return d.TaskLog(stage, index)
	}
	if _, kept := report(1); kept || d.Stops(stage) != nil {
		t.Error("another host's log was kept")
	}
	if log, _ := report(0); len(log.Stdout) != task.MaxLogStream || !strings.HasSuffix(log.Stdout, "x?end") {
		t.Errorf("kept %d bytes, want the cleaned last %d", len(log.Stdout), task.MaxLogStream)
	}
	if got := d.Stops(stage); len(got) != 1 || got[0] != (Stop{index, true}) {
		t.Errorf("got the stops %v, want a timeout of task %d", got, index)
	}
}

func TestAFloodOfLogsIsBounded(t *testing.T) {
	d := New(nil, nil, nil, nil, nil)
	log := &task.Log{Stdout: strings.Repeat("x", task.MaxLogStream)}
	const fit = maxLogBytes / (task.MaxLogStream + logOverhead)
	for i := range uint64(fit + 1) {
		d.keepLog(task.Key{}, &assigned{stage: 1, i: i}, log)
		d.keepStop(&assigned{stage: 1, i: i / 2}, &protocol.Report{Failure: protocol.FailureEngine, Log: log})
	}
	if stops := d.Stops(1); len(stops) != maxStopsPerStage || stops[0].Index != fit/2+1-maxStopsPerStage {
		t.Errorf("got the stops %v, want the latest tasks, once each", stops)
	}
	_, oldest := d.TaskLog(1, 0)
	_, next := d.TaskLog(1, 1)
	if oldest || !next {
		t.Errorf("kept the oldest log: %t, and the next one: %t", oldest, next)
	}
}
