package client

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// A host is told once of each result that was wrong.
func TestFoundIsToldOnce(t *testing.T) {
	var told []string
	r := &run{Agent: &Agent{cfg: Config{Logger: slog.New(slog.DiscardHandler), Observe: func(e Event) { told = append(told, e.Text) }}}}
	first := protocol.Found{Project: "p", App: "a", Job: task.JobID{1}, Index: 7, Barred: true}
	second := protocol.Found{Project: "p", App: "a", Job: task.JobID{1}, Index: 9, Barred: true}
	onTrial := protocol.Found{Project: "p", App: "a", Job: task.JobID{1}, Index: 5}
	for _, f := range []*protocol.Found{nil, &onTrial, &first, &first, nil, nil, &second, &second, nil} {
		r.found(f)
	}
	want := []string{"task 7 of p/a", "task 9 of p/a"}
	if len(told) != len(want) {
		t.Fatalf("told %q, want %d things", told, len(want))
	}
	for i, text := range told {
		if !strings.Contains(text, want[i]) {
			t.Errorf("told %q, want something with %q", text, want[i])
		}
	}
}
