package account

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

// uploadAll uploads the files of some jobs. Private jobs get a list of those that take the public route all the same.
// Every job learns which of them are on the hub.
func (a *Account) uploadAll(ctx context.Context, blobs []publisher.Blob, say sayFunc, jobs ...*task.JobSpec) error {
	var public []task.Digest
	for _, b := range blobs {
		if b.Public {
			public = append(public, b.Digest)
		}
	}
	if public != nil {
		supported, err := a.hasVersion5(ctx)
		if err != nil {
			return err
		}
		if !supported {
			public = nil
		}
	}
	for _, job := range jobs {
		job.SetPublicFiles(public)
		for _, b := range blobs {
			if slices.Contains(public, b.Digest) {
				job.AddHubFile(b.OnHub)
			}
		}
	}
	for _, b := range blobs {
		if b.Result {
			continue
		}
		path := protocol.PathPrivateBlobs
		if isPublic(jobs, b.Digest) {
			path = protocol.PathBlobs
		}
		if err := a.upload(ctx, path, b, say); err != nil {
			return fmt.Errorf("uploading %s: %w", b.What, err)
		}
	}
	return nil
}

func isPublic(jobs []*task.JobSpec, file task.Digest) bool {
	return slices.ContainsFunc(jobs, func(job *task.JobSpec) bool { return job.IsPublicFile(file) })
}

// large is from how many bytes on an upload takes long enough to ask first whether it is needed.
const large = 1 << 20

// upload stores a blob, unless the cluster has it already.
func (a *Account) upload(ctx context.Context, path string, b publisher.Blob, say sayFunc) error {
	if b.Size > large {
		if ctx.Value(uploadAgain{}) == nil && a.isStored(ctx, path, b.Digest) {
			return nil
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		say("Uploading %s (%s)", b.What, quantity.BytesText(b.Size))
	}
	return a.Remote.Upload(ctx, a.Key, path, b.Digest, b.Size, func() (io.ReadCloser, error) { return b.Open(ctx) })
}

// isStored reports whether a blob is where an upload to path would put it. Being able to read it proves nothing, since
// a private job's files are not public ones, nor the other way round.
func (a *Account) isStored(ctx context.Context, path string, blob task.Digest) bool {
	if path == protocol.PathPrivateBlobs {
		v, err := Get[protocol.HeldView](ctx, a, path+blob.String())
		return err == nil && v.Held
	}
	if a.Remote.Download(ctx, blob, 0, 1, io.Discard) != nil { // this also finds damage
		return false
	}
	v, err := Get[protocol.HeldView](ctx, a, protocol.HeldPath(blob))
	return err == nil && v.Held
}
