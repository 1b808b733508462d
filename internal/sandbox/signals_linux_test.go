package sandbox_test

import (
	"errors"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/sheafgrid/sheaf/internal/sandbox"
)

// A child that cannot change its own threads says why; it used to wait for them
// for ever.
func TestNoSignalsAreLeft(t *testing.T) {
	var had unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_SIGPENDING, &had); err != nil {
		t.Fatal(err)
	}
	set := func(l unix.Rlimit) {
		if err := unix.Setrlimit(unix.RLIMIT_SIGPENDING, &l); err != nil {
			t.Fatal(err)
		}
	}
	set(unix.Rlimit{Cur: 0, Max: had.Max})
	defer set(had)
	if _, err := runner(t).Run(t.Context(), request(t), nil); !errors.Is(err, sandbox.ErrEngine) || !strings.Contains(err.Error(), "ulimit -i") {
		t.Errorf("got %v", err)
	}
}
