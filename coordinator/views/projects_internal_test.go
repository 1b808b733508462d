package views

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/protocol"
)

func TestProfilesDoNotMakeTheListUnreadable(t *testing.T) {
	link := protocol.Link{URL: "https://example.org", Title: strings.Repeat("<", protocol.MaxTitleLength)} // JSON escapes each one
	profile := &protocol.ProjectProfile{Links: slices.Repeat([]protocol.Link{link}, protocol.MaxLinks)}
	projects := slices.Repeat([]protocol.ProjectView{{Profile: profile}}, 256)
	projects[255].Credit = 1
	if err := trimProfiles(projects); err != nil {
		t.Fatal(err)
	}
	list, err := json.Marshal(projects)
	if err != nil || len(list) >= 1<<20 || len(list) < 1<<20-10_000 {
		t.Errorf("the list has %d bytes (%v), want just under 1 MiB", len(list), err)
	}
	for i, want := range map[int]bool{0: true, 254: false, 255: true} {
		if kept := projects[i].Profile != nil; kept != want {
			t.Errorf("project %d: profile kept = %v, want %v", i, kept, want)
		}
	}
}
