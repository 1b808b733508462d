package publisher

import (
	"slices"
	"testing"

	"github.com/sheafgrid/sheaf/publisher/software"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

func TestRetryInAnEnvironmentKeepsItsLimits(t *testing.T) {
	old := gridSpec(1)
	old.Limits = task.Limits{Work: 1, Memory: 2 << 30, Output: 1 << 28, Wall: 36e6, Deadline: 72e6}
	want := old.Limits
	want.Work = 36e12
	build := Plan{Spec: gridSpec(1), Environment: &software.Environment{}}
	if got := build.InPlaceOf(&old).Spec.Limits; got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestDerivedPlansNeedConsent(t *testing.T) {
	old := gridSpec(4)
	plan := &Plan{Spec: old, Environment: &software.Environment{Packages: []software.Package{{Name: "lab", Private: "./lab"}}}}
	packed, err := (&JobFile{ChunkSize: 2, Checked: true, Split: SplitFile{Kind: task.SplitGrid}}).planner(nil, PlanOptions{}).pack(t.Context(), plan)
	if err != nil {
		t.Fatal(err)
	}
	for name, derived := range map[string]interface {
		Consent(func(software.Package) error) error
	}{
		"packed": packed, "retried": plan.InPlaceOf(&old), "extended": plan.continuing(&table.Row{Spec: &old}),
		"chained": &ChainPlan{steps: []*Plan{{}, plan}},
	} {
		if derived.Consent(nil) == nil {
			t.Errorf("the %s plan needs no consent", name)
		}
	}
}

func TestRetryWithAnotherScriptKeepsTheArguments(t *testing.T) {
	commands := [][]string{{"/in/s.py"}, {"-c", `import runpy; runpy._run_module_as_main("p")`}, {"python", "s.py"}, {"python", "-m", "p"}}
	spec := func(command []string, args ...string) *task.JobSpec {
		s := &task.JobSpec{Args: slices.Concat(command, args), Prove: &task.Prove{Skip: uint8(len(command))}}
		if command[0] == "python" {
			s.Image = &task.Image{}
		}
		return s
	}
	for _, from := range commands {
		for _, to := range commands {
			got := (&Plan{Spec: *spec(to)}).InPlaceOf(spec(from, "a", "b")).Spec
			if !slices.Equal(got.Args, spec(to, "a", "b").Args) || int(got.Prove.Skip) != len(to) {
				t.Errorf("%q in place of %q: got %q, and the verifier skips %d", to, from, got.Args, got.Prove.Skip)
			}
		}
	}
}
