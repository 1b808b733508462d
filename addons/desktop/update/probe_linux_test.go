package update_test

import (
	"testing"

	"github.com/sheafgrid/sheaf/addons/desktop/update"
	"github.com/sheafgrid/sheaf/lab/slow"
)

func TestAProbedProgramKeepsTheUsualCacheUnlessItGetsADirectory(t *testing.T) {
	usual, own := t.TempDir(), t.TempDir()
	t.Setenv("XDG_CACHE_HOME", usual)
	for dir, want := range map[string]string{"": usual, own: own} {
		got, _, err := update.Run(t.Context(), slow.Patience, dir, "sh", "-c", `echo "$XDG_CACHE_HOME"`)
		if err != nil || string(got) != want {
			t.Errorf("in %q, the cache is %q, want %q; error: %v", dir, got, want, err)
		}
	}
}

func TestAProbedProgramsOutputIsBounded(t *testing.T) {
	got, _, err := update.Run(t.Context(), slow.Patience, "", "head", "-c", "1000000", "/dev/zero")
	if err != nil || len(got) != 64<<10 {
		t.Errorf("kept %d bytes, want 64 KiB; error: %v", len(got), err)
	}
}
