package publisher_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/addons/containers/greeter"
	"github.com/sheafgrid/sheaf/lab/imagetest"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

func planExecutable(t *testing.T, more string) *publisher.Plan {
	t.Helper()
	program := imagetest.Save(t, "hello", greeter.Hello(task.MeterLinuxAMD64))
	text := fmt.Appendf(nil, "{name: a, program: %q, split: {grid: {x: [1, 2]}}%s}", program, strings.ReplaceAll(more, "PROGRAM", strconv.Quote(program)))
	f, err := publisher.Load(imagetest.Save(t, "job.yaml", text))
	if err != nil {
		t.Fatal(err)
	}
	p, err := f.Plan(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestStaticExecutablesRunInAnImage(t *testing.T) {
	s := planExecutable(t, `, args: ["{x}"], reduce: {program: PROGRAM, args: [sum]}`).Spec
	if s.Meter != task.MeterImage2AMD64 || !s.Image.Strict || !slices.Equal(s.Args, []string{"/sheaf/app", "{x}"}) || publisher.RuntimeOf(&s) != "native" {
		t.Errorf("got %+v", s)
	}
	if r := s.Reduce; r.Program != s.Program || !slices.Equal(r.Args, []string{"/sheaf/reduce", "sum"}) {
		t.Errorf("got the reduction %+v", r)
	}
	if s := planExecutable(t, ", image_version: 1").Spec; s.Meter != task.MeterImageAMD64 || !s.Image.Strict {
		t.Errorf("version 1: got %+v", s)
	}
}

func TestNoExecutableRunsWithoutAnImage(t *testing.T) {
	files := map[string]string{
		"a.wasm": string(program), "amd": string(greeter.Hello(task.MeterLinuxAMD64)), "arm": string(greeter.Hello(task.MeterLinuxARM64)),
	}
	for keys, want := range map[string]string{
		"program: a.wasm, reduce: {program: amd}": "reduce.program: a static executable can reduce only",
		"program: arm, reduce: {program: amd}":    "reduce.program: a static executable can reduce only",
		"program: amd, compare: {program: amd}":   "cannot compare results; build it for WebAssembly",
		"program: amd, check: {proof: amd}":       "build the checker for WebAssembly",
	} {
		files["job.yaml"] = "{split: {range: {to: 10, step: 1}}, " + keys + "}"
		_, err := plan(jobFolder(t, files))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", keys, err, want)
		}
	}
}

func TestANewExecutableKeepsTheOldArguments(t *testing.T) {
	build := planExecutable(t, "")
	stored := task.JobSpec{Meter: task.MeterLinuxAMD64, Args: []string{"{x}"}}
	wrapped := build.InPlaceOf(&stored).Spec
	for _, s := range []task.JobSpec{wrapped, build.InPlaceOf(&wrapped).Spec} {
		if !slices.Equal(s.Args, []string{"/sheaf/app", "{x}"}) {
			t.Errorf("got %q", s.Args)
		}
	}
}
