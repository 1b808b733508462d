package client

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// A host is told once of each result that was wrong, and when it has made up for it.
func TestFoundIsToldOnce(t *testing.T) {
	var told []string
	r := &run{Agent: &Agent{cfg: Config{Logger: slog.New(slog.DiscardHandler), Observe: func(e Event) { told = append(told, e.Text) }}}}
	first := protocol.Found{Project: "p", App: "a", Job: task.JobID{1}, Index: 7, Trials: 10}
	left := first
	left.Trials = 9
	barred := protocol.Found{Project: "p", App: "a", Job: task.JobID{1}, Index: 9, Barred: true}
	for _, f := range []*protocol.Found{nil, &first, &first, &left, nil, nil, &barred, &barred, nil} {
		r.found(f)
	}
	want := []string{"task 7 of p/a", "will receive work as before", "task 9 of p/a"}
	if len(told) != len(want) {
		t.Fatalf("told %q, want %d things", told, len(want))
	}
	for i, text := range told {
		if !strings.Contains(text, want[i]) {
			t.Errorf("told %q, want something with %q", text, want[i])
		}
	}
}
