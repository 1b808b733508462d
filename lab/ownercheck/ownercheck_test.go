package ownercheck_test

import (
	"os"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/lab/ownercheck"
	"github.com/sheafgrid/sheaf/lab/sources"
	"github.com/sheafgrid/sheaf/lab/wine"
)

const (
	module = "github.com/sheafgrid/sheaf/"
	pages  = module + "coordinator/state/pages"
)

// Only a part's own methods write its tables, records and indexes, so no caller can forget to keep them in step.
func TestPartsOwnTheirTables(t *testing.T) {
	wine.Lacks(t, "the go command")
	rules := ownercheck.Rules{
		Root: "State", Shared: "Cluster",
		// These create empty tables, or load or copy a whole state.
		Exempt: []string{"New", "connected", "newStageTables", "restorer.readStage", "skipSealed", "State.Freeze", "checker.index"},
	}
	sources.Track(t, module+"coordinator/state")
	findings, err := ownercheck.Check(rules, module+"coordinator/state", pages, module+"task", module+"task/charter", module+"protocol", module+"validation")
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range findings {
		t.Errorf("%s; call a method of that part instead", f)
	}
}

// Exactly the lines of the example that end with "// writes Part" are reported.
func TestForeignWritesAreFound(t *testing.T) {
	wine.Lacks(t, "the go command")
	rules := ownercheck.Rules{Root: "State", Shared: "Cluster", Exempt: []string{"load"}}
	findings, err := ownercheck.Check(rules, module+"lab/ownercheck/testdata/parts", pages)
	if err != nil {
		t.Fatal(err)
	}
	found := map[int]string{}
	for _, f := range findings {
		found[f.Position.Line] = f.Owner
	}
	source, err := os.ReadFile("testdata/parts/parts.go")
	if err != nil {
		t.Fatal(err)
	}
	for i, line := range strings.Split(string(source), "\n") {
		if _, want, _ := strings.Cut(line, "// writes "); found[i+1] != strings.TrimSpace(want) {
			t.Errorf("line %d: found a write to %q, want %q:\n%s", i+1, found[i+1], want, line)
		}
	}
}
