package processes

import (
	"context"
	"errors"
	"testing"
	"time"
)

// TestWaitingEnds: who is told to end does so at the next step, also where nothing is left to wait for. A
// measurement of many steps would go on for minutes otherwise.
func TestWaitingEnds(t *testing.T) {
	ended, end := context.WithCancel(t.Context())
	end()
	for _, c := range []struct {
		name  string
		ctx   context.Context
		holds bool
		want  error
	}{
		{"it holds", t.Context(), true, nil},
		{"it holds, but the program is to end", ended, true, context.Canceled},
		{"the program is to end", ended, false, context.Canceled},
	} {
		if err := new(Cluster).WaitFor(c.ctx, time.Minute, "something", func() bool { return c.holds }); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", c.name, err, c.want)
		}
	}
}
