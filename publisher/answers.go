package publisher

import (
	"context"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

// Answers returns the lines with which a row's task has answered its requests, or nil if it has no final answers.
func (j *JobFolder) Answers(ctx context.Context, row *table.Row) ([]byte, error) {
	files, ok := j.rowFiles(row)
	k := files.Index(protocol.AnswersOutput)
	if !ok || k < 0 {
		return nil, nil
	}
	return taskFile{files[k], j}.read(ctx)
}

// Label marks a job of requests as one that adds columns to a table; see table.Table.Labels. Messages then name the table.
func (f *JobFile) Label(file string, fingerprint uint64, columns []string) {
	f.Name = nameOf(file, f.Dir)
	f.whole.name = file
	f.whole.unit = "row"
	f.Seed = fingerprint
	f.Columns = columns
	f.Collect = task.CollectFiles
}
