package trial_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/addons/porting/trial"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

// TestMain makes the test binary what the tests run programs in.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "sandbox-child" {
		os.Exit(sandbox.Extensions{}.ChildMain(os.Stdin, os.Stdout))
	}
	os.Exit(m.Run())
}

// try runs up to n tasks of the job at path.
func try(t *testing.T, path string, n int) (samples, reductions []*trial.Sample) {
	t.Helper()
	if testing.Short() {
		t.Skip("runs many programs, each in a process of its own, of which the race detector sees nothing")
	}
	file, err := publisher.Load(path)
	if err != nil {
		t.Fatal(err)
	}
	plan, err := file.Plan(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	var last trial.Progress
	alive := false
	samples, reductions, err = trial.Try(t.Context(), trial.Config{
		Plan: plan, Runner: sandbox.Runner{Command: []string{self, "sandbox-child"}, Eager: true, Code: sandbox.NewCodeCache(t.TempDir(), 1<<26)}, Engines: sandbox.Engines(), Tasks: n, Parallel: 2,
		Tell: func(p trial.Progress) { last, alive = p, alive || p.Running > 0 },
	})
	if err != nil {
		t.Fatal(err)
	}
	if !alive {
		t.Error("it told of no program that runs")
	}
	runs := 0
	for _, s := range slices.Concat(samples, reductions) {
		runs += len(s.Runs)
	}
	if slices.ContainsFunc(samples, func(s *trial.Sample) bool { return s.Runs[0].Exit == task.ExitWorkLimit }) {
		runs++ // to find out what it needs
	}
	if last.Done != runs || last.All != runs {
		t.Errorf("it told of %d runs of %d, and there are %d", last.Done, last.All, runs)
	}
	return samples, reductions
}

// job writes a job file that runs a program of the sandbox's tests. $PROGRAM in
// it is that program, too.
func job(t *testing.T, program, rest string) string {
	t.Helper()
	program, err := filepath.Abs(filepath.Join("..", "..", "..", "internal", "sandbox", "testdata", program))
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "job.yaml")
	text := strings.ReplaceAll("project: p\nprogram: $PROGRAM\n"+rest, "$PROGRAM", strconv.Quote(filepath.ToSlash(program)))
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	return path
}

// A job that is split by lines, with a reduction in two levels.
func TestTry(t *testing.T) {
	samples, reductions := try(t, "../../../examples/means", 3)
	var places [][2]uint64
	for _, s := range slices.Concat(samples, reductions) {
		places = append(places, [2]uint64{uint64(s.Level), s.Index})
		if want := 2 * len(sandbox.Engines()); len(s.Runs) != want {
			t.Errorf("task %d of level %d ran %d times, want %d", s.Index, s.Level, len(s.Runs), want)
		}
		first := s.First()
		for _, r := range s.Runs {
			if r.Err != nil || r.Exit != 0 || r.Work != first.Work || r.Outputs.Digest() != first.Outputs.Digest() {
				t.Errorf("task %d of level %d on %s: %v, %v, %d instructions", s.Index, s.Level, r.Engine, r.Err, r.Exit, r.Work)
			}
		}
		if s.CPU() <= 0 || s.Own != s.Inputs || s.Own == 0 || first.Fetched != s.Inputs {
			t.Errorf("task %d of level %d: %v, %d bytes of its own of %d, %d fetched", s.Index, s.Level, s.CPU(), s.Own, s.Inputs, first.Fetched)
		}
	}
	if want := [][2]uint64{{0, 0}, {0, 8}, {0, 17}, {1, 0}, {1, 1}, {2, 0}}; !slices.Equal(places, want) {
		t.Errorf("tried %v, want %v", places, want)
	}
}

// Whatever a program does, the trial goes on and tells it.
func TestProgramsThatFail(t *testing.T) {
	samples, reductions := try(t, job(t, "guest.wasm", `args: ["{do}"]
split: {grid: {do: [abort, loop, none]}}
limits: {work: 1M, memory: 1MiB, output: 1KiB, wall: 5m}
reduce: {program: $PROGRAM, fan_in: 2}
`), 10)
	if samples[1].Needs != 0 {
		t.Errorf("a loop without end needs %d instructions", samples[1].Needs)
	}
	for i, want := range []task.Exit{task.ExitUnreachable, task.ExitWorkLimit, 2} {
		for _, r := range samples[i].Runs {
			if r.Err != nil || r.Exit != want {
				t.Errorf("task %d on %s: %v, %v; want %v", i, r.Engine, r.Err, r.Exit, want)
			}
		}
	}
	if len(reductions) > 0 {
		t.Errorf("%d reductions of nothing", len(reductions))
	}
}

// The limit on work is too low, and Try finds out which one would do.
func TestMissingWork(t *testing.T) {
	samples, _ := try(t, job(t, "guest.wasm", `args: [count, "100000"]
split: {range: {from: 0, to: 1, step: 1}}
limits: {work: 10k}
`), 1)
	if r := samples[0].First(); r == nil || r.Exit != task.ExitWorkLimit || samples[0].Needs < 100_000 {
		t.Errorf("got %+v, it needs %d", r, samples[0].Needs)
	}
}

// Of a large input a volunteer fetches the pieces that are read.
func TestLargeInput(t *testing.T) {
	large := filepath.Join(t.TempDir(), "large.bin")
	if err := os.WriteFile(large, make([]byte, 6<<20), 0o644); err != nil {
		t.Fatal(err)
	}
	samples, _ := try(t, job(t, "places.wasm", fmt.Sprintf(`args: [/in/large.bin, "{from}"]
inputs: [{path: large.bin, file: %q}]
split: {range: {from: 0, to: 2, step: 1}}
`, filepath.ToSlash(large))), 1)
	if r := samples[0].First(); r == nil || r.Exit != 0 || r.Fetched != task.PieceSize || samples[0].Own != 0 || samples[0].Inputs != 6<<20 {
		t.Errorf("got %+v", r)
	}
}

// Programs that can be saved are ended, go on, and do the same.
func TestRestart(t *testing.T) {
	plan := filepath.Join(t.TempDir(), "steps")
	if err := os.WriteFile(plan, []byte("30 1 400"), 0o644); err != nil {
		t.Fatal(err)
	}
	for program, reads := range map[string]string{
		"steps.wasm": fmt.Sprintf("inputs: [{path: steps, file: %q}]", filepath.ToSlash(plan)), "again.wasm": `args: ["20", "200000"]`,
	} {
		samples, _ := try(t, job(t, program, reads+"\nsplit: {range: {from: 0, to: 1, step: 1}}\n"), 1)
		restarted := 0
		first := samples[0].First()
		if first == nil {
			t.Fatalf("%s: %v", program, samples[0].Runs[0].Err)
		}
		for _, r := range samples[0].Runs {
			if r.Err != nil || r.Exit != 0 || r.Work != first.Work || r.Outputs.Digest() != first.Outputs.Digest() {
				t.Errorf("%s on %s, restarted %v: %v, %v, %d instructions, want %d", program, r.Engine, r.Restarted, r.Err, r.Exit, r.Work, first.Work)
			}
			if r.Restarted {
				restarted++
			}
		}
		if restarted == 0 {
			t.Errorf("%s was never restarted", program)
		}
	}
}
