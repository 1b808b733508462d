package supervise

import (
	"context"
	"os"
	"path/filepath"
	"testing"
)

func TestStopFindsAClientBetweenTrials(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	in, stopped := NewStandIn(t.Context(), dir), make(chan bool, 1)
	go func() { stopped <- in.Do(t.Context(), func(ctx context.Context) { <-ctx.Done() }) }()
	found, err := Stop(t.Context(), dir)
	if !found || err != nil || !<-stopped {
		t.Fatalf("found: %t, error: %v, or the client would restart", found, err)
	}
	if NewStandIn(t.Context(), dir).Do(t.Context(), func(context.Context) {}) || Active(dir) {
		t.Error("an undisturbed update would not restart the client, or kept the lock")
	}
	if !NewStandIn(t.Context(), dir).Do(t.Context(), func(context.Context) { _ = mark(dir, stopName) }) {
		t.Error("a request at the end of the last trial was missed")
	}
}

func TestUpgradeRestartsOnlyARunningClient(t *testing.T) {
	s := supervisor(t, "wait")
	go func() { _ = s.Run(t.Context()) }()
	c := Client{Program: filepath.Join(s.Dir, "missing.exe"), Dir: s.Dir} // an attempt to launch it shows as an error
	for _, running := range []bool{true, false} {
		if err := c.BeforeUpgrade(t.Context()); err != nil || Active(c.Dir) {
			t.Fatalf("the supervisor did not stop: %v", err)
		}
		if err := c.AfterUpgrade(); (err != nil) != running {
			t.Errorf("running before: %t, launch: %v", running, err)
		}
		if err := os.WriteFile(filepath.Join(c.Dir, resumeName), nil, 0o600); err != nil { // as a failed upgrade leaves it
			t.Fatal(err)
		}
	}
}
