package s3

import (
	"cmp"
	"context"
	"os"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/storage"
)

// A bucket's keys are passed in environment variables, because every user of the machine can read flags.
const (
	accessKeyVariable = "SHEAF_S3_ACCESS_KEY"
	secretKeyVariable = "SHEAF_S3_SECRET_KEY"
)

// Flags say which bucket a cluster keeps its blobs in.
type Flags struct {
	Endpoint string `help:"Keep programs, inputs and large outputs on this S3 server instead of the coordinators' disks. All coordinators must use it from the start. Credentials come from SHEAF_S3_ACCESS_KEY and SHEAF_S3_SECRET_KEY, or from --s3-keys." placeholder:"URL" rare:""`
	Bucket   string `help:"The bucket, which must exist." placeholder:"NAME" rare:""`
	Region   string `help:"The bucket's region. Default: us-east-1." placeholder:"NAME" rare:""`
	Prefix   string `help:"Prefix for the names of all objects." placeholder:"NAME" rare:""`
	Hidden   bool   `help:"Proxy all S3 traffic through the coordinators, if clients cannot reach the S3 server. By default, clients transfer public programs and inputs directly." rare:""`
	Keys     string `help:"File with two lines: the access key and the secret key." type:"path" placeholder:"FILE" rare:""`
}

// Resolve returns the bucket that the flags name, or nil if they name none.
func (f *Flags) Resolve(ctx context.Context) (storage.Bucket, error) {
	if f.Endpoint == "" {
		if f.Bucket+f.Keys+f.Region+f.Prefix != "" {
			return nil, terminal.Usagef("--s3-bucket and the other S3 flags require --s3-endpoint URL")
		}
		return nil, nil
	}
	c := Config{Endpoint: f.Endpoint, Bucket: f.Bucket, Region: f.Region, Prefix: f.Prefix, Keys: NewKeys(os.Getenv(accessKeyVariable), os.Getenv(secretKeyVariable))}
	var err error
	if f.Keys != "" {
		c.Keys, err = ReadKeys(ctx, f.Keys)
	}
	if err := cmp.Or(err, c.Validate()); err != nil {
		return nil, terminal.WithExit(err, terminal.ExitUsage)
	}
	return c, nil
}
