package publisher_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/sheafgrid/sheaf/lab/wine"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/numeric"
)

func TestOnlySheafsOwnRuntimeIsPublic(t *testing.T) {
	wine.Lacks(t, "python3")
	dir := t.TempDir()
	t.Setenv("SHEAF_PYTHON", filepath.Join(dir, "c.wasm")) // nothing is run
	for keys, want := range map[string]bool{"program: a.py": true, "program: a.py, runtime: c.wasm": false, "program: c.wasm": false} {
		job := "{name: test, inputs: [data], split: {range: {from: 0, to: 2, step: 1}}, " + keys + "}"
		for name, text := range map[string]string{"a.py": "pass", "data": "1", "c.wasm": string(numeric.Program()), "job.yaml": job} {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		file, err := publisher.Load(filepath.Join(dir, "job.yaml"))
		if err != nil {
			t.Fatal(err)
		}
		plan, err := file.Plan(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		for _, b := range plan.Blobs {
			if b.Public != (want && b.Digest == plan.Spec.Program) {
				t.Errorf("%s: %s is public: %t", keys, b.What, b.Public)
			}
		}
	}
}
