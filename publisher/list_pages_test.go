package publisher_test

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/lab/wasmtest"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

// Rebuilding the pages reads the whole text again, which only a job with very many tasks should have to do.
func TestOnlyTheLaterPagesOfAnIndexAreRebuilt(t *testing.T) {
	const inMemory = 256
	var m wasmtest.Module
	m.Memory(1)
	m.Function("_start", "", "")
	dir := t.TempDir()
	for name, text := range map[string]string{
		"a.wasm":    string(m.Bytes()),
		"lines.txt": strings.Repeat("x\n", (inMemory+2)*task.LinesPerPage),
		"job.yaml":  "program: a.wasm\nsplit: {lines: {file: lines.txt, per_task: 1}}\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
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
	pages := slices.DeleteFunc(plan.Blobs, func(b publisher.Blob) bool { return !strings.HasPrefix(b.What, "page ") })
	intact := func() (n int) {
		for _, page := range pages {
			r, err := page.Open(t.Context())
			if err != nil {
				continue
			}
			if b, err := io.ReadAll(r); err == nil && task.Sum(b) == page.Digest {
				n++
			}
			r.Close()
		}
		return n
	}
	if n := intact(); n != inMemory+2 {
		t.Errorf("%d of %d pages are intact", n, len(pages))
	}
	if err := os.Remove(filepath.Join(dir, "lines.txt")); err != nil {
		t.Fatal(err)
	}
	if n := intact(); n != inMemory {
		t.Errorf("without the text, %d pages are left, want %d", n, inMemory)
	}
}
