package local

import (
	"cmp"
	"context"
	"fmt"

	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/table"
)

// FailedRequests implements Work.
func (j *Job) FailedRequests(ctx context.Context) error {
	if !table.AnswersRequests(&j.Spec) {
		return nil
	}
	t, err := j.Table(ctx, table.Reader{})
	return cmp.Or(err, publisher.FailedRequests(t))
}

// FailedRequests implements Work, for the latest job of each step.
func (c *Chain) FailedRequests(context.Context) error {
	for _, step := range c.Folder.Chain.Steps {
		if job := c.LastJob(step.Name); job != nil && table.AnswersRequests(job.Spec) {
			t, _, err := publisher.ReadTable(job.Dir, table.Reader{})
			if err := cmp.Or(err, publisher.FailedRequests(t)); err != nil {
				return fmt.Errorf("%s: %w", step.Name, err)
			}
		}
	}
	return nil
}
