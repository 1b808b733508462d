package storage

import (
	"context"

	"github.com/sheafgrid/sheaf/task"
)

// Bucket is an object store that all coordinators of a cluster share.
type Bucket interface {
	// Name identifies the bucket and its server. It contains no credentials.
	Name() string

	// Open returns the store for the blobs under a prefix, without contacting the server.
	Open(prefix string) (BucketStore, error)
}

// BucketStore holds the blobs under one prefix of a Bucket.
type BucketStore interface {
	Shared
	Direct
	Check(ctx context.Context) error // contacts the server, and reports any problem with the bucket or the credentials
	Close()
}

// Direct is a store that clients access themselves, through signed URLs. Accept verifies an upload before it counts.
type Direct interface {
	DownloadURL(ctx context.Context, digest task.Digest) (string, error)
	UploadURL(ctx context.Context, id string) (string, error)
	Accept(ctx context.Context, id string, digest task.Digest, size int64) error
	MaxDirect() int64
}
