package publisher_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/lab/wine"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/numeric"
	"github.com/sheafgrid/sheaf/task"
)

// signedAs tells the arguments, inputs and limit on work of each program in a plan.
func signedAs(s *task.JobSpec) (text string) {
	add := func(role string, args []string, inputs []task.Input, l task.Limits) {
		var paths []string
		for _, in := range inputs {
			paths = append(paths, in.Path)
		}
		text += fmt.Sprintf("%s %v %v %dT; ", role, args, paths, l.Work/1e12)
	}
	add("task", s.Args, s.Inputs, s.Limits)
	if p := s.Prove; p != nil {
		add(fmt.Sprint("proof skips ", p.Skip), p.Args, p.Inputs, p.Limits)
	}
	if c := s.Compare; c != nil {
		add("compare", c.Args, c.Inputs, c.Limits)
	}
	if r := s.Reduce; r != nil {
		add("reduce", r.Args, r.Inputs, r.Limits)
	}
	return text
}

func TestPlanOfScripts(t *testing.T) {
	wine.Lacks(t, "python3")
	dir := t.TempDir()
	for name, text := range map[string]string{"a.py": "import b", "b.py": "", "{c}.py": "", "utf16.py": "\xff\xfex\x00", "data": "1", "c.wasm": string(numeric.Program())} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("SHEAF_PYTHON", filepath.Join(dir, "c.wasm")) // nothing is run
	for keys, want := range map[string]string{
		"program: a.py, inputs: [data, a.py]":                        "task [/in/a.py {n}] [b.py data a.py] 20T",
		"program: a.py, packages: [b.py]":                            "[a.py packages.zip]",
		"program: '{c}.py'":                                          "[/in/__main__.py {n}]",
		"program: a.py, check: {proof: c.wasm}":                      "proof skips 1 [] [] 1T",
		"program: c.wasm, check: {proof: b.py}":                      "task [{n}] [] 1T; proof skips 0 [/in/b.py] [b.py] 20T",
		"program: a.py, compare: {program: b.py, args: [x]}":         "compare [/in/b.py x] [b.py]",
		"program: a.py, limits: {work: 3T}, reduce: {program: b.py}": "reduce [/in/b.py] [b.py] 3T",
		"program: c.wasm, reduce: {program: c.wasm, inputs: [data]}": "reduce [] [data] 1T",
		"program: a.py, inputs: [{path: a.py, file: data}]":          "give that input a different path",
		"program: a.py, limits: {memory: 64KiB}":                     "raise limits.memory",
		"program: a.py, runtime: data":                               "not a WebAssembly",
		"program: utf16.py":                                          "save it as UTF-8",
	} {
		if err := os.WriteFile(filepath.Join(dir, "job.yaml"), []byte("{args: ['{n}'], split: {grid: {n: [1]}}, "+keys+"}"), 0o644); err != nil {
			t.Fatal(err)
		}
		file, err := publisher.Load(dir)
		if err != nil {
			t.Fatal(err)
		}
		plan, err := file.Plan(t.Context())
		got := fmt.Sprint(err)
		if err == nil {
			got = signedAs(&plan.Spec)
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s:\ngot  %s\nwant %s", keys, got, want)
		}
	}
}

func TestModulesAndPackagesCountAsInputs(t *testing.T) {
	wine.Lacks(t, "python3")
	dir := jobFolder(t, map[string]string{
		"src/a.py": "import b", "src/b.py": "", "lib/__init__.py": "", "lib/rates.csv": "1", "one.py": "", "src/out.csv": "", "c.wasm": string(numeric.Program()),
	})
	f, err := publisher.CommandLine{Program: "src/a.py", Packages: []string{"./lib", "one"}, Runtime: "c.wasm"}.JobFile(t.Context(), dir)
	if err != nil {
		t.Fatal(err)
	}
	plan, err := f.Chain().PlanWith(t.Context(), publisher.PlanOptions{})
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]bool{"src/b.py": true, "lib/rates.csv": true, "one.py": true, "src/out.csv": false, "lib/new.csv": false} {
		if got := f.Chain().Reads(plan, filepath.Join(dir, name)); got != want {
			t.Errorf("%s: got %t, want %t", name, got, want)
		}
	}
}
