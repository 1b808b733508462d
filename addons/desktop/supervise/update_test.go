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
	trial, done := StandIn(t.Context(), dir)
	stopped := make(chan bool, 1)
	context.AfterFunc(trial, func() { stopped <- done() })
	found, err := Stop(t.Context(), dir)
	if !found || err != nil || !<-stopped {
		t.Fatalf("found: %t, error: %v, or the client would restart", found, err)
	}
	_, done = StandIn(t.Context(), dir)
	if done() || Active(dir) {
		t.Error("an undisturbed update would not restart the client, or kept the lock")
	}
	_, done = StandIn(t.Context(), dir)
	if mark(dir, stopName) != nil || !done() {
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
