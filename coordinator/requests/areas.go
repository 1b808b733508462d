package requests

import (
	"context"
	"slices"

	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

// bothAreas is the Store for a submission of private jobs. It looks for each file where the current job says that it is.
type bothAreas struct {
	job     *submission
	specs   []*task.JobSpec
	private Store
}

func (b bothAreas) of(digest task.Digest) Store {
	if b.job.spec.IsPublicFile(digest) {
		return b.job.Public
	}
	return b.private
}

func (b bothAreas) Open(ctx context.Context, digest task.Digest) (storage.Blob, error) {
	return b.of(digest).Open(ctx, digest)
}

func (b bothAreas) ReadAll(ctx context.Context, digest task.Digest, limit int64) ([]byte, error) {
	return b.of(digest).ReadAll(ctx, digest, limit)
}

// Keep is for the files of all the jobs.
func (b bothAreas) Keep(ctx context.Context, digests ...task.Digest) error {
	var public []task.Digest
	for _, spec := range b.specs {
		public = append(public, spec.PublicFiles...)
	}
	if err := b.job.Public.Keep(ctx, public...); err != nil {
		return err
	}
	isPublic := func(d task.Digest) bool { return slices.Contains(public, d) }
	return b.private.Keep(ctx, slices.DeleteFunc(slices.Clone(digests), isPublic)...)
}
