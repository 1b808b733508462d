package referee

import (
	"fmt"
	"testing"

	"github.com/sheafgrid/sheaf/lab/imagetest"
	"github.com/sheafgrid/sheaf/lab/slow"
	"github.com/sheafgrid/sheaf/publisher/local"
)

// An honest volunteer's machine was switched off in mid-task, and the program does not resume exactly
// from its later checkpoints.
func TestAnInexactResumptionConvictsNobody(t *testing.T) {
	slow.Test(t)
	tools, err := imagetest.Tools("sh", "sleep")
	if err != nil {
		t.Fatal(err)
	}
	image := imagetest.Save(t, "sh.tar", imagetest.Tar(tools...))
	const script = `if test -e late; then echo resumed; else sleep 0.3; : >late; sleep 1; echo whole; fi`
	f := newFixtureOf(t, fmt.Sprintf(`{project: sums, name: a, image: %q, command: [sh, -c, %q], results: [stdout],
		checkpoint: files, split: {grid: {x: [1]}}}`, image, script))
	f.returned[0] = printing("resumed\n")
	if _, err := f.fix(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	if _, err := f.mismatch(t.Context(), place{0, whole}, []string{local.Class().CPU}); err != errUnstable {
		t.Errorf("got %v, want the program to be blamed", err)
	}
}
