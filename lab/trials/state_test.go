package trials

import (
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/internal/terminal"
)

// What misses is said, in JSON as in the table.
func TestStateResultSaysWhatMisses(t *testing.T) {
	var out strings.Builder
	s := &stateBench{Terminal: &terminal.Terminal{Stdout: &out, JSON: true}}
	s.result = stateResult{SubmitMillis: 100, SubmitGrowth: 64.1, BytesPerLive: 192, Stall: 61, Restart: 5, Growth: 33, Tenfold: 1.11, Missed: []string{}}
	s.report()
	want := `"missed":["submit_growth_kb","snapshot_stall_ms","growth_mb_after_5m","tenfold_ratio"]`
	if !strings.Contains(out.String(), want) {
		t.Errorf("got %s, want it to have %s", out.String(), want)
	}
}
