package cluster

import (
	"cmp"
	"context"
	"io"

	"github.com/sheafgrid/sheaf/internal/integrity/publiclog"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

var _ publisher.ReviewSource = source{}

// Input signs its request if the cluster asks for that, so only a private job's readers get the job's files.
func (s source) Input(ctx context.Context, digest task.Digest, offset int64) (io.ReadCloser, error) {
	return s.account.OpenBlob(ctx, digest, offset), nil
}

// Commitment makes sure that the results of a job that is or was private are those that the public log fixed when they
// became final.
func (s source) Commitment(ctx context.Context, want protocol.AnnouncedCommitment) (_ []byte, logKey string, _ error) {
	j, err := s.Job(ctx, want.Job) // it may have ended during the download
	if err != nil {
		return nil, "", err
	}
	number := cmp.Or(j.Private, &protocol.PrivateView{}).Commitment
	if logKey, err = publiclog.ReadKey(ctx, s.account.Log()); err != nil {
		return nil, "", err
	}
	log, err := publiclog.Open(ctx, s.account.Log(), logKey)
	if err != nil {
		return nil, "", err
	}
	proof, err := log.Prove(ctx, number)
	if err != nil {
		return nil, "", err
	}
	when, ok := publisher.CommittedAt(proof.Entry, want)
	if !ok {
		return nil, "", publisher.CodeCheckFailed.Errorf("the results do not match the commitment in entry %d of the public log; do not use them, and tell the cluster's operator", number)
	}
	s.logf("The results match their commitment, which is entry %d of the public log, from %s UTC.", number, terminal.DateText(when))
	return proof.Text(), logKey, nil
}
