package local

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/task"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// printed records a task that printed what its key is the digest of.
func printed(j *journal, text string) {
	b := []byte(text)
	must(j.put(task.Sum(b), &sandbox.Outcome{Outputs: task.OutputList{{Name: task.OutputStdout, Size: int64(len(b)), Digest: task.Sum(b)}}, Contents: [][]byte{b}}))
}

func twoRecords(t testing.TB) (file []byte, first int) {
	j := must(openJournal(t.TempDir(), "job"))
	defer j.close(false)
	printed(j, "one")
	first = int(j.size)
	printed(j, "two")
	return must(os.ReadFile(j.file.Name())), first
}

// reopened counts the results of a file, which must all be right, also after one more was added.
func reopened(t *testing.T, file []byte) int {
	folder := t.TempDir()
	must(0, os.Mkdir(filepath.Join(folder, "job"), 0o700))
	must(0, os.WriteFile(filepath.Join(folder, "job", "results"), file, 0o600))
	j := must(openJournal(folder, "job"))
	printed(j, "three")
	must(0, j.close(true))
	j = must(openJournal(folder, "job"))
	defer j.close(false)
	for key, r := range j.results {
		if b := must(io.ReadAll(r.Open(task.OutputStdout))); task.Sum(b) != key || r.Exit != 0 {
			t.Errorf("a task ended with %d, and printed %q", r.Exit, b)
		}
	}
	return len(j.results) - 1
}

func TestDamageLosesOnlyWhatFollows(t *testing.T) {
	file, first := twoRecords(t)
	if n := reopened(t, file); n != 2 {
		t.Fatalf("%d of 2 results", n)
	}
	for at := first; at < len(file); at++ {
		flipped := slices.Clone(file)
		flipped[at] ^= 1
		if cut, changed := reopened(t, file[:at]), reopened(t, flipped); cut != 1 || changed != 1 {
			t.Errorf("byte %d: %d results when cut there, %d when changed; want 1", at, cut, changed)
		}
	}
}

func TestTwoRunsOfOneJobShareNoFile(t *testing.T) {
	folder := t.TempDir()
	a, b := must(openJournal(folder, "job")), must(openJournal(folder, "job"))
	defer a.close(false)
	defer b.close(false)
	if a.dir == b.dir {
		t.Errorf("both write to %s", a.dir)
	}
}

func FuzzJournal(f *testing.F) {
	file, _ := twoRecords(f)
	f.Add(file)
	f.Fuzz(func(t *testing.T, file []byte) {
		if reopened(t, file) < 0 {
			t.Error("a new result was lost")
		}
	})
}
