package account

import (
	"context"
	"errors"
	"fmt"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

var errOldCluster = errors.New("the cluster's coordinators are older than cluster version 4; ask its operator to upgrade them, or use the release of sheaf that they run")

// checkVersion refuses a cluster with coordinators from before version 4. A coordinator that reports a supported version
// passes even if its cluster is behind, so that an operator can remove the lost node that holds it back.
func checkVersion(cluster protocol.ClusterView) error {
	if !cluster.Samples && cluster.Supported == 0 {
		return errOldCluster
	}
	return nil
}

// hasVersion5 reports whether all coordinators support cluster version 5. It asks anew, since an upgrade may have ended.
func (a *Account) hasVersion5(ctx context.Context) (bool, error) {
	cluster, err := a.View(ctx)
	return cluster.Supported >= 5, err
}

// checkFeatures refuses jobs that the cluster cannot store yet. It comes before any upload.
func (a *Account) checkFeatures(ctx context.Context, jobs []*task.JobSpec) error {
	for _, job := range jobs {
		switch {
		case job.Image != nil && job.Image.Strict:
			return a.requireVersion5(ctx, "this job's image version")
		case task.UsesTensors(job.Meter):
			return a.requireVersion5(ctx, "this release's language models and other programs with tensors")
		case job.Joins != nil:
			return a.requireVersion5(ctx, "joining the files of a split job safely")
		case job.Private != nil && job.Private.PublicAfter != 0:
			return a.requireVersion5(ctx, "publishing a job after some time")
		}
	}
	return nil
}

func (a *Account) requireVersion5(ctx context.Context, feature string) error {
	supported, err := a.hasVersion5(ctx)
	if err != nil || supported {
		return err
	}
	return fmt.Errorf("the cluster does not support %s yet; ask its operator to upgrade it, or use sheaf job run", feature)
}
