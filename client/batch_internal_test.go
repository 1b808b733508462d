package client

import (
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/internal/sandbox"
)

// BreakJournal makes every further use of the journal fail.
func (a *Agent) BreakJournal() error { return a.journal.Close() }

func TestAKilledTaskBringsBackTheBudgetForCompiling(t *testing.T) {
	var b batchRun
	killedAt := time.Unix(100, 0)
	begun := func(after time.Duration) *held {
		h := &held{gauge: &gauge{}}
		h.gauge.began.Store(new(killedAt.Add(after)))
		b.noteCompiled(h)
		return h
	}
	b.noteFailure(begun(-time.Second), sandbox.ErrChildDied, killedAt)
	older := begun(-time.Minute)
	if !b.mayCompile(older) {
		t.Error("a task that began before the loss counts as proof of machine code")
	}
	newer := begun(time.Second)
	b.noteFailure(newer, sandbox.ErrWallLimit, killedAt.Add(time.Minute))
	if b.mayCompile(newer) {
		t.Error("the budget outlasts the next compilation")
	}
}
