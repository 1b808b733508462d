package steer

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/client/plan"
)

// TestMistakenFile: who made a mistake in the file can still pause the client, and have it go on. What
// would allow it more waits until the file is mended, which stays as it is.
func TestMistakenFile(t *testing.T) {
	const mistaken = "projects: [a]\ncores: many\n"
	path, yes, no := filepath.Join(t.TempDir(), "rules.yaml"), true, false
	if err := os.WriteFile(path, []byte(mistaken), 0o600); err != nil {
		t.Fatal(err)
	}
	c := &Client{Rules: path, Here: plan.Machine{Cores: 4}, rules: plan.Rules{Projects: plan.Projects{Allow: []string{"a"}}, Cores: 1, Memory: 1 << 30}}
	for _, s := range []struct {
		name   string
		change control.Change
		want   string
		paused bool
	}{
		{"pause", control.Change{Paused: &yes}, "the change is in effect", true},
		{"more cores", control.Change{Set: []control.Setting{{Name: "cores", Value: "2"}}}, "nothing was changed", true},
		{"resume, with more", control.Change{Paused: &no, Allow: []string{"b"}}, "nothing was changed", true},
		{"resume", control.Change{Paused: &no, Finishing: &no}, "the change is in effect", false},
	} {
		_, err := c.change(&s.change, nil)
		if err == nil || !strings.Contains(err.Error(), s.want) || !strings.Contains(err.Error(), "line 2: cores") {
			t.Errorf("%s: %v, want %q", s.name, err, s.want)
		}
		if now := c.Current(); now.Paused != s.paused || now.Cores != 1 || len(now.Allow) != 1 {
			t.Errorf("%s: the rules are %+v", s.name, now)
		}
	}
	if b, err := os.ReadFile(path); err != nil || string(b) != mistaken {
		t.Errorf("the file says %q, %v", b, err)
	}
}
