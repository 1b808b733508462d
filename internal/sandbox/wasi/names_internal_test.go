package wasi

import (
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/task"
)

// A name is checked by itself, which comes to what checking the whole path would.
func TestNamesAreCheckedAsWholePathsAre(t *testing.T) {
	good := 0
	for _, part := range []string{"a", "folder", strings.Repeat("long", 8)} {
		folder := newFolder("/out", nil)
		folder.quota = &quota{}
		for range task.MaxPathParts + 1 {
			bytes, _ := folder.path()
			for _, name := range []string{"b", "b:c", "nul", "b.", "é", "\xff", strings.Repeat("n", max(1, task.MaxPathBytes-bytes)), strings.Repeat("n", max(1, task.MaxPathBytes-bytes+1))} {
				want, got := task.CheckPath(folder.join(name)), checkName(folder, name, nil)
				if (want == nil) != (got == nil) {
					t.Errorf("%q in %q: %v, and of the whole path: %v", name, folder.join(""), got, want)
				}
				if got == nil {
					good++
				}
			}
			next := newFolder(part, folder)
			folder.link(next, part)
			folder = next
		}
	}
	if good == 0 {
		t.Error("no name is allowed")
	}
}
