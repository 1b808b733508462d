package models

import (
	"fmt"
	"slices"
	"testing"
)

func TestOnlyAnOpenModelsListedDigestsArePublic(t *testing.T) {
	const files = `[{"rfilename": "config.json"}, {"rfilename": "model.safetensors", "lfs": {"sha256": "abc"}}]`
	for gated, want := range map[string][]string{`false`: {"abc"}, `"auto"`: nil} {
		rev, err := decodeRevision(fmt.Appendf(nil, `{"sha": "%040d", "private": false, "gated": %s, "siblings": %s}`, 0, gated, files))
		if got := rev.publicDigests(); err != nil || !slices.Equal(got, want) {
			t.Errorf("gated is %s: got %v, %v", gated, got, err)
		}
	}
}
