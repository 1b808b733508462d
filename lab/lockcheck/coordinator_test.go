package lockcheck_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/lab/lockcheck"
	"github.com/sheafgrid/sheaf/lab/sources"
	"github.com/sheafgrid/sheaf/lab/wine"
)

// Code that holds a view of the state holds its read lock. If it takes that lock again while Apply waits for the write
// lock, the node deadlocks; if it blocks on anything else, Apply and all other readers wait with it.
func TestViewsNeverBlock(t *testing.T) {
	wine.Lacks(t, "the go command")
	sources.Track(t, "./testdata/node")
	program, err := lockcheck.Load("./testdata/node")
	if err != nil {
		t.Fatal(err)
	}
	report, err := program.Check("consensus.fsm.mu")
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range report.Findings {
		t.Errorf("while the state is locked, this path %s", f)
	}
	for _, pkg := range []string{"archive", "collect", "disk", "dispatch", "gateway", "httpapi", "ledgerlog", "loans", "members", "requests", "schedule", "site", "summary", "sweep", "uploads", "views"} {
		if !slices.ContainsFunc(report.Reached, func(fn string) bool { return strings.Contains(fn, "/"+pkg+".") }) {
			t.Errorf("the check reached no view in package %s", pkg)
		}
	}
}
