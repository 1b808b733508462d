package publisher

import (
	"encoding/json"
	"os"
	"testing"

	"github.com/sheafgrid/sheaf/task"
)

// A manifest is checked by encoding it again, so stored directories verify only while this text stays the same. A new
// field of a specification needs a JSON name, and omitempty.
func TestSpecTextIsStable(t *testing.T) {
	inputs := []task.Input{{Path: "in", Size: 1}}
	full := task.JobSpec{
		Inputs:  []task.Input{{Pieces: task.Digest{1}}},
		Split:   task.Split{Kind: task.SplitGrid, Grid: []task.Axis{{Name: "a", Values: []string{"x"}}, {Range: &task.Range{To: 2}}}},
		Check:   task.Check{Bound: 3, TrustedSites: true},
		Prove:   &task.Prove{Inputs: inputs, Args: []string{"p"}, Skip: 1},
		Compare: &task.Compare{Inputs: inputs, Args: []string{"c"}, Ignore: []string{"log"}},
		Reduce:  &task.Reduce{Inputs: inputs, Args: []string{"r"}},
		Regions: &task.Regions{Require: []task.Region{"DE"}, Prefer: []task.Region{"SE"}},
	}
	bare := task.JobSpec{
		Split: task.Split{Kind: task.SplitLines}, Prove: &task.Prove{}, Compare: &task.Compare{}, Reduce: &task.Reduce{}, Regions: &task.Regions{},
	}
	got, err := json.MarshalIndent([]SpecText{newSpecText(&full), newSpecText(&bare)}, "", "  ")
	if err != nil {
		t.Fatal(err)
	}
	want, err := os.ReadFile("testdata/spec_text.json")
	if err != nil || string(got)+"\n" != string(want) {
		t.Errorf("the text differs from testdata/spec_text.json (%v):\n%s", err, got)
	}
}
