package tables

import (
	"context"
	"path/filepath"
	"slices"

	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/cluster"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

// SweepToGather returns the rows of a job's sweep, without their outputs. It returns no rows if the job must be gathered
// alone, because the sweep has no other jobs or has a reduction.
func SweepToGather(ctx context.Context, s *cli.Session, j protocol.JobView) (table.Table, error) {
	others, err := s.OtherJobs(ctx, j)
	if err != nil || len(others) == 0 {
		return table.Table{}, err
	}
	read, err := s.ReadExits(ctx, j.Job)
	if err != nil || slices.ContainsFunc(read.Jobs, func(j *cluster.SweepJob) bool { return j.Spec.Reduce != nil }) {
		return table.Table{}, err
	}
	return table.Table{Rows: read.Table.Rows, Forgotten: read.Table.Forgotten}, nil
}

// FetchSweep collects the files of a sweep's rows. The job fetched is already in dir. The other jobs are downloaded
// into temporary, which must remain until the files have been written.
func FetchSweep(a *app, s *cli.Session, t table.Table, fetched task.JobID, dir, temporary string) (files publisher.Gathering, err error) {
	for _, warning := range t.Warnings() {
		a.Warn("%s", warning)
	}
	err = files.AddSweep(t.Rows, func(id task.JobID) (string, error) {
		if id == fetched {
			return dir, nil
		}
		other := filepath.Join(temporary, id.String())
		j, err := s.KeptJob(a.Context, id)
		if err == nil {
			_, err = s.Download(a.Context, j, other, publisher.FetchOptions{}, nil)
		}
		return other, err
	})
	return files, err
}
