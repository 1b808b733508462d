package members

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
)

func TestDivergedNodeDoesNotStartAgain(t *testing.T) {
	start := Start{Dir: t.TempDir(), Name: "n1", Bootstrap: &Bootstrap{}, Logger: slog.New(slog.DiscardHandler)}
	key, err := NodeKey(start.Dir)
	if err != nil {
		t.Fatal(err)
	}
	id, err := start.Identity(t.Context(), key)
	err = errors.Join(err, id.Write(start.Dir), markDiverged(start.Dir, errors.New("the states differ")))
	if err != nil {
		t.Fatal(err)
	}
	_, err = start.Identity(t.Context(), key)
	if err == nil || !strings.Contains(err.Error(), "has diverged") || !strings.Contains(err.Error(), "--replace n1") {
		t.Errorf("got %v, want a refusal with the remedy", err)
	}
}
