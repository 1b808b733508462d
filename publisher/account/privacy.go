package account

import (
	"context"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// checkPrivacy refuses a cluster that would not keep a job as private as its owner asks. It comes before any upload. A
// cluster of version 4 would apply their limit without asking.
func (a *Account) checkPrivacy(ctx context.Context, job *task.JobSpec) error {
	if job.Private == nil {
		return nil
	}
	a.Remote.SignReads()
	view, err := Get[protocol.PolicyView](ctx, a, protocol.PathPolicy)
	if days := view.Policy.Private; job.Continues.IsZero() && job.Private.Outlasts(task.Millis(days)*charter.Day) {
		return publisher.CodeUsage.Errorf("this cluster keeps jobs private for at most %d days, so nothing was uploaded; "+
			"to agree to that, add --public-after %[1]dd, or public_after: %[1]dd in a job file", days)
	}
	return err
}
