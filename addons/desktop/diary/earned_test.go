package diary

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

func reopen(t *testing.T, d *Diary) *Diary {
	t.Helper()
	if err := d.Save(); err != nil {
		t.Fatal(err)
	}
	again, err := Open(d.path)
	if err != nil {
		t.Fatal(err)
	}
	return again
}

// TestCreditFallsOnItsDay: each credit is counted once, over restarts, and that of earlier years on no day.
func TestCreditFallsOnItsDay(t *testing.T) {
	d := &Diary{path: filepath.Join(t.TempDir(), FileName)}
	old, young := task.Key{1}, task.Key{2}
	for i, c := range []struct {
		host        task.Key
		total, want int64
		recent      bool
	}{{old, 5000, 0, false}, {old, 5040, 40, false}, {old, 5010, 0, false}, {old, 5045, 5, false}, {young, 7, 7, true}, {young, 7, 0, true}, {young, -3, 0, true}} {
		at, got := noon.AddDate(0, 0, i), int64(0)
		d.Earned(at, c.host, c.total, c.recent)
		d = reopen(t, d)
		if days := d.Days(); len(days) > 0 && days[0].Day == at.Format(time.DateOnly) {
			got = days[0].Credit
		}
		if got != c.want {
			t.Errorf("day %d, with %d in all: %d, want %d", i, c.total, got, c.want)
		}
	}
}

// TestJobsOutlastResults: a job counts each result that the cluster took once, however many are remembered.
func TestJobsOutlastResults(t *testing.T) {
	d := &Diary{path: filepath.Join(t.TempDir(), FileName)}
	returned := func(attempt int, job task.JobID, failed string, ack protocol.Ack) {
		d.Note(Result{Attempt: task.AttemptID(attempt), Project: "primes", Job: job, Failed: failed}, func(r *Result) { r.Returned, r.Ack = noon, ack })
	}
	for i := range 2 * maxResults {
		returned(i, task.JobID{1}, "", protocol.AckAccepted)
		returned(i, task.JobID{1}, "", protocol.AckAccepted)
	}
	returned(1000, task.JobID{1}, "it was given back", protocol.AckAccepted)
	returned(1001, task.JobID{2}, "", protocol.AckGone)
	if jobs := reopen(t, d).Jobs(); len(jobs) != 1 || jobs[0].Results != 2*maxResults {
		t.Errorf("the jobs are %+v", jobs)
	}
	for i := range maxJobs {
		returned(2000+i, task.JobID{3, byte(i)}, "", protocol.AckAccepted)
	}
	if jobs := d.Jobs(); len(jobs) != maxJobs || jobs[0].Job != (task.JobID{3, maxJobs - 1}) {
		t.Errorf("%d jobs, the latest %+v", len(jobs), jobs[0])
	}
}

// TestEarlierDiary: one without jobs gets them from its results, and is not written for that.
func TestEarlierDiary(t *testing.T) {
	const earlier = `{"results":[{"attempt":7,"project":"examples","app":"train","job":"pqwrxbjtdql2oqzk","index":3,"returned":"2026-12-20T12:00:00Z","ack":1}],"days":[{"day":"2026-12-20","results":1,"cpu_ns":5,"joules":1}]}`
	path := filepath.Join(t.TempDir(), FileName)
	if err := os.WriteFile(path, []byte(earlier), 0o600); err != nil {
		t.Fatal(err)
	}
	d := reopen(t, reopen(t, &Diary{path: path}))
	if jobs := d.Jobs(); len(jobs) != 1 || jobs[0].Results != 1 || !jobs[0].Open() || len(d.Days()) != 1 {
		t.Errorf("the jobs are %+v", jobs)
	}
	if b, err := os.ReadFile(path); err != nil || string(b) != earlier {
		t.Errorf("the file says %s, %v", b, err)
	}
}
