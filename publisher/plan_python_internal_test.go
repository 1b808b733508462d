package publisher

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/sheafgrid/sheaf/lab/wine"
	"github.com/sheafgrid/sheaf/publisher/software"
)

func TestScriptsThatCheckResultsGetTheirLibraries(t *testing.T) {
	wine.Lacks(t, "python3")
	dir := t.TempDir()
	for name, text := range map[string]string{
		"main.py": "import scipy", "tables.py": "import pandas", "plain.py": "import math",
		software.Numpy.File(): "", software.Data.File(): "", software.Science.File(): "",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("SHEAF_PYTHON", filepath.Join(dir, software.RuntimeName))
	for _, c := range []struct {
		checker     string
		environment *software.Environment
		stack       software.Stack
		memory      uint64
	}{
		{"check: {proof: tables.py}", nil, software.Science, 1 << 30},
		{"check: {proof: tables.py, limits: {memory: 256MiB}}", nil, software.Science, 256 << 20},
		{"check: {proof: verify.wasm}", nil, software.Science, DefaultMemory},
		{"compare: {program: tables.py}", nil, software.Science, 1 << 30},
		{"compare: {program: tables.py}", &software.Environment{}, software.Data, 1 << 30},
		{"compare: {program: plain.py}", &software.Environment{}, software.Numpy, DefaultMemory},
	} {
		file, mistakes := parseJobFile([]byte("name: j\nprogram: main.py\nsplit: {grid: {x: [1]}}\n"+c.checker), "job.yaml", dir)
		if len(mistakes) > 0 {
			t.Fatalf("%s: %v", c.checker, mistakes)
		}
		f := file.planner(software.Memo{}, PlanOptions{})
		f.environment = c.environment
		err := f.chooseStack(t.Context())
		var memory uint64
		if f.Proof != nil {
			memory = f.Proof.Limits.Memory
		} else {
			memory = f.Compare.Limits.Memory
		}
		if err != nil || f.Python.Stack != c.stack || memory != c.memory {
			t.Errorf("%+v: got %v with %d bytes, %v", c, f.Python.Stack, memory, err)
		}
	}
}
