package publisher_test

import (
	"context"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

func (j *fakeJob) Errata(_ context.Context, _ task.JobID, from uint64, limit int) (protocol.ErratumPage, error) {
	end := min(from+uint64(limit), from+1, uint64(len(j.errata))) // one by one
	return protocol.ErratumPage{Errata: j.errata[from:end], Next: end, Done: end == uint64(len(j.errata))}, nil
}

// correct makes the result of a task wrong, and that of a task of another job right.
func (j *fakeJob) correct(t *testing.T, level uint8, index, by uint64) {
	t.Helper()
	if j.exam == nil {
		j.exam = newFakeJob(t, 4, 0, task.CollectFiles)
		j.exam.id = task.NewJobID(task.Key{8}, 1, 1)
		j.view = func(v *protocol.JobView) { v.Errata = uint64(len(j.errata)) }
	}
	outcome := func(o *output) protocol.Outcome { return protocol.Outcome{Exit: o.exit, Output: o.list().Digest()} }
	j.errata = append(j.errata, protocol.ErratumView{
		Level: level, Index: index, Was: outcome(&j.levels[level][index]), Now: outcome(&j.exam.levels[0][by]), By: protocol.TaskName{Job: j.exam.id, Task: by},
	})
}

// corrected returns a job whose results were right from the start, with the corrections of j.
func corrected(t *testing.T, j *fakeJob) *fakeJob {
	t.Helper()
	right := &fakeJob{id: j.id, spec: j.spec, state: j.state}
	for _, level := range j.levels {
		right.levels = append(right.levels, slices.Clone(level))
	}
	for _, e := range j.errata {
		right.levels[e.Level][e.Index] = j.exam.levels[0][e.By.Task]
	}
	return right
}

// wantCorrected fetches j into dir. Apart from the errata and originals, dir must then look as if no result had been wrong.
func wantCorrected(t *testing.T, j *fakeJob, dir string) {
	t.Helper()
	got, model := mustFetch(t, j, dir, publisher.FetchOptions{}), t.TempDir()
	want := mustFetch(t, corrected(t, j), model, publisher.FetchOptions{})
	files := tree(t, dir)
	maps.DeleteFunc(files, func(name, _ string) bool { return name == "errata.ndjson" || strings.HasPrefix(name, "originals/") })
	if !maps.Equal(files, tree(t, model)) {
		t.Errorf("got  %q\nwant %q", files, tree(t, model))
	}
	r := mustVerify(t, dir, publisher.VerifyOptions{ResultRoot: j.root(0)})
	if r.Errata != uint64(len(j.errata)) || r.Errors != want.Errors || got.Errors != want.Errors {
		t.Errorf("got %d errata, and %d and %d errors; want %d errata and %d errors", r.Errata, r.Errors, got.Errors, len(j.errata), want.Errors)
	}
}

func TestCorrectionsLieWhereUsersReadThem(t *testing.T) {
	for _, collect := range []task.Collect{task.CollectFiles, task.CollectConcat, task.CollectTable} {
		j, dir := newFakeJob(t, 5, 5, collect), t.TempDir()
		j.levels[0][2] = output{exit: 1, files: map[string]string{"stdout": "a lie\n", "out/data": "a file, where a directory belongs", "out/more/x": "x"}}
		mustFetch(t, j, dir, publisher.FetchOptions{})
		j.correct(t, 0, 2, 3)
		wantCorrected(t, j, dir)
		j.correct(t, 1, 0, 1)
		wantCorrected(t, j, dir)
		wantCorrected(t, j, t.TempDir())
		if files := tree(t, dir); files["originals/0/0000000002/stdout"] != "a lie\n" || files["originals/1/0000000000/stdout"] != "level 1 task 0\n" {
			t.Errorf("%s: the originals are missing in %q", collect, files)
		}
		if again := mustFetch(t, j, dir, publisher.FetchOptions{}); again.Reused != again.Files {
			t.Errorf("%s: only %d of %d files were reused", collect, again.Reused, again.Files)
		}

		// A correction can be wrong too.
		j.exam.levels[0][2] = output{files: map[string]string{"stdout": "right at last\n"}}
		j.errata = j.errata[1:]
		j.correct(t, 0, 2, 2)
		wantCorrected(t, j, dir)
	}
}

func TestReadersGetTheCorrections(t *testing.T) {
	j, dir, gathered := newFakeJob(t, 1, 0, task.CollectConcat), t.TempDir(), t.TempDir()
	j.correct(t, 0, 0, 3)
	mustFetch(t, j, dir, publisher.FetchOptions{})
	job, err := publisher.ReadJobFolder(dir)
	if err != nil {
		t.Fatal(err)
	}
	if right, original := printed(t, job.EachResult), printed(t, job.EachOriginal); right != "level 0 task 3\n" || original != "level 0 task 0\n" {
		t.Errorf("the result is %q, and the original is %q", right, original)
	}
	var g publisher.Gathering
	if err := g.AddJob(dir); err != nil {
		t.Fatal(err)
	}
	if _, err := g.Write(t.Context(), gathered); err != nil || tree(t, gathered)["data/m.bin"] != "333" {
		t.Errorf("gathered %q: %v", tree(t, gathered), err)
	}
}

func TestVerifyChecksCorrectionsAndOriginals(t *testing.T) {
	for _, name := range []string{"tasks/0000000001/stdout", "originals/0/0000000001/stdout", "errata.ndjson"} {
		j, dir := newFakeJob(t, 2, 0, task.CollectFiles), t.TempDir()
		j.correct(t, 0, 1, 3)
		mustFetch(t, j, dir, publisher.FetchOptions{})
		overwrite(t, dir, name, "level 0 task 9\n")
		wantProblem(t, dir, publisher.VerifyOptions{}, name+": the file was modified")
	}
}

func TestAFetchConvertsTheErrataOfAnOldDirectory(t *testing.T) {
	j, dir := newFakeJob(t, 3, 0, task.CollectFiles), t.TempDir()
	j.correct(t, 0, 1, 3)
	mustFetch(t, j, dir, publisher.FetchOptions{})
	for _, move := range [][2]string{
		{"originals", "errata"}, {"errata/0/0000000001", "wrong"}, {"tasks/0000000001", "errata/0/0000000001"}, {"wrong", "tasks/0000000001"},
	} {
		if err := os.Rename(filepath.Join(dir, move[0]), filepath.Join(dir, move[1])); err != nil {
			t.Fatal(err)
		}
	}
	rewriteManifest(t, dir, func(m *publisher.Manifest) { m.Format, m.Salt = 1, task.JobID{} })
	if known := knownIn(t, dir); !known.Is(protocol.SampleRefuted) {
		t.Errorf("the old directory's results are %s", known)
	}
	wantCorrected(t, j, dir)
	if known := knownIn(t, dir); known.Is(protocol.SampleRefuted) || !known.Errata {
		t.Errorf("the converted directory has the statement %+v", known)
	}
}

func TestAFetchRefusesImpossibleErrata(t *testing.T) {
	j, dir := newFakeJob(t, 3, 0, task.CollectFiles), t.TempDir()
	j.correct(t, 0, 1, 3)
	mustFetch(t, j, dir, publisher.FetchOptions{})
	j.errata[0].Now.Output = task.Digest{1}
	if _, err := fetch(j, t.TempDir(), publisher.FetchOptions{}); !errors.Is(err, publisher.ErrAnswer) {
		t.Errorf("a correction with other files: %v", err)
	}
	j.errata = nil
	if _, err := fetch(j, dir, publisher.FetchOptions{}); !errors.Is(err, publisher.ErrFolder) {
		t.Errorf("a cluster that has lost its errata: %v", err)
	}
}

func TestACorrectionNeverReplacesTheLastOriginal(t *testing.T) {
	j, dir := newFakeJob(t, 1, 0, task.CollectFiles), t.TempDir()
	mustFetch(t, j, dir, publisher.FetchOptions{})
	j.correct(t, 0, 0, 3)
	j.before = func(int) error { return protocol.Refuse(protocol.CodeDamaged, "lost") }
	_, err := fetch(j, dir, publisher.FetchOptions{})
	if got := tree(t, dir)["tasks/0000000000/stdout"]; !protocol.HasCode(err, protocol.CodeDamaged) || got != "level 0 task 0\n" {
		t.Errorf("got %v and %q", err, got)
	}
}

func FuzzErrata(f *testing.F) {
	seed, err := os.ReadFile(filepath.Join("testdata", "fetched", "errata", "errata.ndjson"))
	spec := &newFakeJob(f, 2, 0, "").spec
	if lines, err2 := publisher.DecodeErrata(seed, spec); err != nil || err2 != nil || len(lines) != 2 {
		f.Fatal(err, err2)
	}
	f.Add(seed)
	f.Fuzz(func(t *testing.T, b []byte) {
		lines, _ := publisher.DecodeErrata(b, spec)
		for _, e := range lines {
			if e.Level != 0 || e.Index >= 2 || e.Files.Check() != nil || e.Files.Digest() != e.Now.Output {
				t.Errorf("accepted %+v", e)
			}
		}
	})
}
