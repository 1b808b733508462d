package cluster

import (
	"context"

	"github.com/sheafgrid/sheaf/internal/integrity/publiclog"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

// checkCommitment makes sure that the results of a job that is or was private are those that the public log fixed when
// they became final. root is computed from the results themselves.
func (c *Client) checkCommitment(ctx context.Context, j protocol.JobView, root task.Digest) error {
	if j.Private == nil || root.IsZero() {
		return nil
	}
	j, err := c.Job(ctx, j.Job) // it may have ended during the download
	if err != nil {
		return err
	}
	spec, err := c.Spec(ctx, j.Job)
	if err != nil {
		return err
	}
	entry, err := c.provedEntry(ctx, j.Private.Commitment)
	if err != nil {
		return err
	}
	if said, ok := entry.What.(*protocol.AnnouncedCommitment); !ok || *said != (protocol.AnnouncedCommitment{Job: j.Job, Commitment: spec.Private.Conceal(root)}) {
		return publisher.CodeCheckFailed.Errorf("the results do not match the commitment in entry %d of the public log; do not use them, and tell the cluster's operator", j.Private.Commitment)
	}
	c.logf("The results match their commitment, which is entry %d of the public log, from %s UTC.", j.Private.Commitment, terminal.DateText(entry.Time))
	return nil
}

func (c *Client) provedEntry(ctx context.Context, number uint64) (none protocol.LogEntry, _ error) {
	key, err := publiclog.ReadKey(ctx, c.account.Log())
	if err != nil {
		return none, err
	}
	log, err := publiclog.Open(ctx, c.account.Log(), key)
	if err != nil {
		return none, err
	}
	proof, err := log.Prove(ctx, number)
	if err != nil {
		return none, err
	}
	return protocol.DecodeLogEntry(proof.Entry)
}
