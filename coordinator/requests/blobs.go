package requests

import (
	"errors"

	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

func (c *checker) sizeOf(what string, digest task.Digest) (int64, error) {
	b, err := c.blobs.Open(c.ctx, digest)
	if err != nil {
		return 0, blobRefusal(what, digest, err)
	}
	return b.Size(), b.Close()
}

func (c *checker) readPublic(what string, digest task.Digest, limit int64) ([]byte, error) {
	b, err := c.blobs.ReadAll(c.ctx, digest, limit)
	return b, blobRefusal(what, digest, err)
}

// blobRefusal returns the refusal for a request that refers to an unreadable blob, or nil if err is nil.
func blobRefusal(what string, digest task.Digest, err error) error {
	switch {
	case errors.Is(err, storage.ErrNoSpace):
		return protocol.Refuse(protocol.CodeNoSpace, "%s %s: the coordinator has no space to fetch it from a peer; free up disk space on the coordinator (%v)", what, digest.Short(), err)
	case storage.IsMissingOrDamaged(err):
		return protocol.Refuse(protocol.CodeMissingBlob, "%s %s was not uploaded; upload it and send the request again", what, digest.Short())
	case errors.Is(err, storage.ErrTooLarge):
		return protocol.Refuse(protocol.CodeTooLarge, "%s %s: %v", what, digest.Short(), err)
	}
	return answer.Unreadable(what, digest, err)
}

// keep makes a majority keep blobs until the entry that refers to them is logged.
func (c *checker) keep(digests ...task.Digest) error {
	c.kept = digests
	return keepRefusal(c.blobs.Keep(c.ctx, digests...))
}

func keepRefusal(err error) error {
	switch {
	case err == nil:
		return nil
	case storage.IsMissingOrDamaged(err):
		return protocol.Refuse(protocol.CodeMissingBlob, "a file that the request refers to is missing: %v; upload it and send the request again", err)
	case errors.Is(err, storage.ErrNoSpace):
		return protocol.Refuse(protocol.CodeNoSpace, "the coordinators have no disk space for the request's files (%v)", err)
	}
	return answer.Later(1000, "could not store the request's files: %v", err)
}
