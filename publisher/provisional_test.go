package publisher_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

// ownJob is a job as its publisher reads it.
type ownJob struct {
	*fakeJob
	accepted map[uint64]output // of tasks that are not released
	refuse   func(index uint64) error
}

// newOwnJob has six tasks: 0 and 1 are final, 2 is right, 3 and 4 will be taken back, and 5 waits.
func newOwnJob(t *testing.T, collect task.Collect) *ownJob {
	j := &ownJob{fakeJob: newFakeJob(t, 6, 0, collect), refuse: func(uint64) error { return nil }}
	j.state = "running"
	for i := 2; i < 6; i++ {
		j.hidden[fmt.Sprint("0/", i)] = true
	}
	lie := output{files: map[string]string{"stdout": "a lie\n", "out/data": "a file where a folder will be", "out/a/b": "c"}}
	j.accepted = map[uint64]output{2: j.levels[0][2], 3: lie, 4: lie}
	return j
}

func (j *ownJob) AcceptedResults(_ context.Context, _ task.JobID, from uint64, _ int) (protocol.ResultPage, error) {
	page := protocol.ResultPage{Next: from + 1, Done: from == 5}
	if o, ok := j.accepted[from]; ok {
		page.Results = append(page.Results, o.view(int(from)))
	}
	return page, nil
}

func (j *ownJob) AcceptedOutput(_ context.Context, _ task.JobID, index uint64, file int) (io.ReadCloser, error) {
	o := j.accepted[index]
	return io.NopCloser(strings.NewReader(o.files[o.list()[file].Name])), j.refuse(index)
}

// fetchInto fetches and verifies, and expects so many provisional results.
func (j *ownJob) fetchInto(t *testing.T, dir string, provisional uint64) {
	t.Helper()
	if _, err := publisher.Fetch(t.Context(), j, j.id, dir, publisher.FetchOptions{}); err != nil {
		t.Fatal(err)
	}
	if r := mustVerify(t, dir, publisher.VerifyOptions{}); r.Provisional != provisional {
		t.Fatalf("%d provisional results, want %d", r.Provisional, provisional)
	}
}

func TestProvisionalResultsGiveWayToFinalOnes(t *testing.T) {
	for _, collect := range []task.Collect{task.CollectFiles, task.CollectConcat, task.CollectTable} {
		j, dir, fresh := newOwnJob(t, collect), t.TempDir(), t.TempDir()
		j.fetchInto(t, dir, 3)
		if got := tree(t, dir)["provisional/0000000003/stdout"]; got != "a lie\n" {
			t.Errorf("%s: task 3 printed %q", collect, got)
		}
		j.accepted[3] = j.levels[0][3]
		delete(j.accepted, 4)
		j.fetchInto(t, dir, 2)

		j.state, j.hidden, j.calls = "done", nil, 0
		j.fetchInto(t, dir, 0)
		if j.calls != 4 {
			t.Errorf("%s: %d downloads, want only those of tasks 4 and 5", collect, j.calls)
		}
		j.fetchInto(t, fresh, 0)
		if got, want := tree(t, dir), tree(t, fresh); !maps.Equal(got, want) {
			t.Errorf("%s: the folder has\n%v\nand a new one\n%v", collect, got, want)
		}
	}
}

func TestFetchOfProvisionalResultsThatBreaksOff(t *testing.T) {
	gone := protocol.Refuse(protocol.CodeNotFound, "no accepted result")
	refuse := func(index uint64) error { return map[uint64]error{4: gone}[index] }

	j, dir := newOwnJob(t, ""), t.TempDir()
	j.refuse = refuse
	if _, err := publisher.Fetch(t.Context(), j, j.id, dir, publisher.FetchOptions{Parallel: 1}); !errors.Is(err, gone) {
		t.Fatalf("without a bound nothing is taken back: got %v", err)
	}
	j.accepted = nil
	j.fetchInto(t, dir, 0)

	j = newOwnJob(t, "")
	j.refuse, j.spec.Check.Replicate, j.spec.Check.Bound, j.checked = refuse, 1, task.MaxBound, &evidence{}
	j.fetchInto(t, t.TempDir(), 2)
}

func TestVerifyChecksWhatIsNotInTheTree(t *testing.T) {
	for _, name := range []string{"provisional.ndjson", "provisional/0000000002/stdout", "provisional/0000000002/more", "provisional/0000000005", "table.csv"} {
		dir := t.TempDir()
		newOwnJob(t, task.CollectTable).fetchInto(t, dir, 3)
		if err := os.WriteFile(filepath.Join(dir, name), []byte("other\n"), 0o644); err != nil {
			t.Fatal(err)
		}
		if r, err := publisher.Verify(t.Context(), dir, publisher.VerifyOptions{}); err == nil || r.Problems[0].File != name {
			t.Errorf("%s was changed: got %v", name, err)
		}
	}
}
