package bench

import (
	"context"
	"testing"
	"time"
)

func TestAVX2BaselineNeedsAVX2OnBothSides(t *testing.T) {
	for _, c := range []struct {
		ours, theirs   string
		added, missing bool
	}{
		{"avx2", "DYNAMIC_ARCH Haswell", true, false},
		{"avx2", "ZEN", true, false},
		{"avx2", "SKYLAKEX", false, true},
		{"plain", "DYNAMIC_ARCH Haswell", false, false},
	} {
		b := matrixBench{ways: []productWay{{name: c.ours}}, result: matrixResult{Missing: map[string]string{}}}
		run := func(context.Context, ...string) (string, time.Duration, error) {
			return "0\nOpenBLAS 0.3.21 " + c.theirs + " MAX_THREADS=64\n", 0, nil
		}
		b.addAVX2Baseline(t.Context(), productWay{name: blasAVX2Way, run: run})
		added, missing := b.wayIndex(blasAVX2Way) >= 0, b.result.Missing[blasAVX2Way] != ""
		if added != c.added || missing != c.missing {
			t.Errorf("added %t, reported missing %t; want %+v", added, missing, c)
		}
	}
}
