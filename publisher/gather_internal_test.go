package publisher

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/sheafgrid/sheaf/task"
)

func TestAPartTakesLittleMoreMemoryThanItsSize(t *testing.T) {
	want := make([]byte, 1<<20)
	file := task.OutputFile{Name: "part", Size: int64(len(want)), Digest: task.Sum(want)}
	job := &JobFolder{Dir: t.TempDir(), places: map[task.Digest]place{file.Digest: {name: file.Name}}}
	if err := os.WriteFile(filepath.Join(job.Dir, file.Name), want, 0o600); err != nil {
		t.Fatal(err)
	}
	got, err := taskFile{file, job}.read(t.Context())
	if err != nil || !bytes.Equal(got, want) || cap(got) > len(want)+bytes.MinRead {
		t.Errorf("read %d of %d bytes into a buffer of %d; error: %v", len(got), len(want), cap(got), err)
	}
}
