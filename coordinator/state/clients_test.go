package state_test

import (
	"slices"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/task"
)

func TestBoincProgramsAreKeptForOneMoreVersion(t *testing.T) {
	w := staffed(t)
	a, b, c := task.Digest{1}, task.Digest{2}, task.Digest{3}
	for _, step := range []struct {
		list    string
		program task.Digest
		kept    []task.Digest
	}{
		{"first", a, []task.Digest{a}},
		{"second", b, []task.Digest{b, a}},
		{"second, with a new key", b, []task.Digest{b, a}},
		{"third", c, []task.Digest{c, b}},
	} {
		w.must(&state.SetBoincApplication{Request: w.request(admin), List: step.list, Programs: []task.Digest{step.program}})
		var kept []task.Digest
		w.s.ProgramDigests(func(d task.Digest) {
			if d == a || d == b || d == c {
				kept = append(kept, d)
			}
		})
		if !slices.Equal(kept, step.kept) {
			t.Errorf("after the %s list: kept %v, want %v", step.list, kept, step.kept)
		}
	}
}
