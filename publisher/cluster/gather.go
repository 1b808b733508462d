package cluster

import (
	"context"
	"slices"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/table"
)

// SweepToGather returns the rows of a job's sweep, without their outputs. It returns no rows if the job must be gathered
// alone, because the sweep has no other jobs or has a reduction.
func (c *Client) SweepToGather(ctx context.Context, j protocol.JobView) (table.Table, error) {
	others, err := c.OtherJobs(ctx, j)
	if err != nil || len(others) == 0 {
		return table.Table{}, err
	}
	sw := &sweep{client: c, named: j.Job, exitsOnly: true}
	err = sw.update(ctx)
	if err != nil || slices.ContainsFunc(sw.jobs, func(j *sweepJob) bool { return j.spec.Reduce != nil }) {
		return table.Table{}, err
	}
	return table.Table{Rows: sw.Table().Rows, Forgotten: sw.forgotten}, nil
}
