//go:build unix

package supervise

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// Root stops the system-wide client, whose user can put links into the data directory.
func TestStopFollowsNoLinks(t *testing.T) {
	s, other := supervisor(t, "wait"), filepath.Join(t.TempDir(), "other")
	defer s.release()
	err := errors.Join(os.WriteFile(other, []byte("intact"), 0o600),
		os.Symlink(other, filepath.Join(s.Dir, stopName)), os.Symlink(other, filepath.Join(s.Dir, clientLock)))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, _ = Stop(ctx, s.Dir) // asks the supervisor once
	_ = s.release()
	_, _ = Stop(t.Context(), s.Dir) // tests the client's lock
	if text, err := os.ReadFile(other); string(text) != "intact" {
		t.Errorf("the linked file now holds %q (%v)", text, err)
	}
}
