package local

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestModelsTakeTurnsInMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		admit := admitWithin(10)
		try := func(memory uint64) (func(), error) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			return admit(ctx, memory)
		}
		release, err := try(6)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := try(6); err == nil {
			t.Error("two tasks exceed the memory together")
		}
		release()
		if _, err := try(11); err != nil {
			t.Errorf("a task that exceeds it alone never runs: %v", err)
		}
	})
}
