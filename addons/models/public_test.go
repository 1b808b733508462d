package models

import (
	"fmt"
	"slices"
	"testing"

	"github.com/sheafgrid/sheaf/task"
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

func TestOnlyAnOpenModelIsNamedToVolunteers(t *testing.T) {
	blob := task.Sum([]byte("m.gguf"))
	files := fmt.Sprintf(`[{"rfilename": "m.gguf", "size": 6, "lfs": {"sha256": "%s"}}]`, blob)
	for flags, want := range map[string]task.HubFile{
		`"private": false, "gated": false`:  {Blob: blob, Repository: "lab/tiny", Commit: commit, File: "m.gguf"},
		`"private": false, "gated": "auto"`: {},
		`"private": true, "gated": false`:   {},
	} {
		rev, err := decodeRevision(fmt.Appendf(nil, `{"sha": "%s", %s, "siblings": %s}`, commit, flags, files))
		if got := rev.hubFiles(Ref{Name: "lab/tiny"}); err != nil || got[blob] != want {
			t.Errorf("%s: got %v, %v", flags, got, err)
		}
	}
}
