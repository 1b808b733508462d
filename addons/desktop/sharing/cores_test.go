package sharing

import "testing"

func TestTrafficOfEndedAgentsCountsUntilMidnight(t *testing.T) {
	var cores Cores
	for _, c := range []struct {
		dir, day    string
		bytes, want uint64
	}{
		{"partner", "2026-12-20", 50, 50},
		{"home", "2026-12-20", 10, 60},
		{"partner", "2026-12-20", 49, 60}, // its journal lags behind
		{"home", "2026-12-21", 1, 1},
	} {
		part := cores.Join(1, 0)
		if got := part.Transferred(c.dir, c.day, c.bytes); got != c.want {
			t.Errorf("%+v: the total is %d", c, got)
		}
		part.Leave()
	}
}
