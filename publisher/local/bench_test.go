package local

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/sheafgrid/sheaf/internal/fsutil/userdir"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/numeric"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

// BenchmarkParameterRows measures everything but the sandbox: a job is planned from a table, resumed with all its
// results, saved, read back as CSV, and extended. Time and allocations should grow in proportion to the rows.
func BenchmarkParameterRows(b *testing.B) {
	for _, rows := range []int{10_000, 100_000} {
		b.Run(fmt.Sprint(rows), func(b *testing.B) {
			dir, text := b.TempDir(), []byte("seed,beta,town\n")
			b.Setenv("XDG_CACHE_HOME", b.TempDir())
			for i := range rows {
				text = fmt.Appendf(text, "%d,0.%d,town%d\n", i, i%97, i%13)
			}
			must(0, os.WriteFile(filepath.Join(dir, "rows.csv"), text, 0o600))
			must(0, os.WriteFile(filepath.Join(dir, "model.wasm"), numeric.Program(), 0o600))
			open := func() *Job {
				file := must(publisher.CommandLine{Program: "model.wasm", Table: "rows.csv"}.JobFile(b.Context(), dir))
				return must(openJob(must(file.Plan(b.Context())), task.JobID{}))
			}
			recordResults(b, open())
			more := task.Split{Kind: task.SplitGrid, Grid: []task.Axis{{Name: "beta", Values: []string{"2"}}}}
			b.ReportAllocs()
			for b.Loop() {
				job, out := open(), b.TempDir()
				must(0, job.Run(b.Context(), sandbox.Runner{}, 2, Watcher{}))
				must(0, errors.Join(job.Save(b.Context(), out), job.Close(true)))
				t, _, err := publisher.ReadTable(out, table.Reader{})
				must(0, errors.Join(err, t.Sheet().WriteCSV(io.Discard)))
				must(job.Files.plan.Extension(t.Rows, more, nil))
			}
		})
	}
}

// recordResults writes the journal that a run of the job would leave.
func recordResults(tb testing.TB, job *Job) {
	defer job.Files.Close()
	j := must(openJournal(userdir.Work("runs"), job.journalName))
	for i := range job.Spec.Count(0) {
		t, text := must(job.Files.Task(tb.Context(), 0, i, nil)), fmt.Appendf(nil, "peak=%d final=0.5\n", i)
		must(j.put(t.Key(), &sandbox.Outcome{Outputs: task.OutputList{{Name: task.OutputStdout, Size: int64(len(text)), Digest: task.Sum(text)}}, Contents: [][]byte{text}}))
	}
	must(0, j.close(true))
}
