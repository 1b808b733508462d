package operator

import (
	"context"
	"errors"
	"log/slog"
	"testing"

	"github.com/sheafgrid/sheaf/internal/sandbox"
)

func TestModuleThatKillsTheChildStaysOutOfTheCoordinator(t *testing.T) {
	for _, childrenWork := range []bool{true, false} {
		exhausted := false // after the hostile module, no child starts
		inChild := func(_ context.Context, module []byte, _ uint16, _ uint64) (uint32, error) {
			if childrenWork && !exhausted && string(module) == emptyModule {
				return 0, sandbox.ErrBadProgram
			}
			exhausted = true
			return 0, sandbox.ErrChildDied
		}
		_, err := withFallback(inChild, slog.New(slog.DiscardHandler))(t.Context(), []byte("hostile"), 1, 1<<20)
		if err == nil || errors.Is(err, sandbox.ErrChildDied) != childrenWork {
			t.Errorf("children work: %t; got %v", childrenWork, err)
		}
	}
}
