package operator

import (
	"cmp"
	"context"
	"os"

	"github.com/sheafgrid/sheaf/addons/s3"
	"github.com/sheafgrid/sheaf/coordinator"
	"github.com/sheafgrid/sheaf/coordinator/members"
	"github.com/sheafgrid/sheaf/internal/terminal"
)

// groupFlags let coordinators that are all configured alike find and admit each other.
type groupFlags struct {
	Peers      []string `help:"Instead of --bootstrap and --join: the URLs of all coordinators, separated by commas. A node with an empty data directory joins them, and replaces the member that had its Raft address. Create the cluster once with: sheaf operator init." placeholder:"URL"`
	ClusterKey string   `help:"With --peers: the cluster's key, from sheaf operator keygen. Any node that has this key may join." type:"path" placeholder:"FILE"`
}

// group returns the node's group, or nil if the flags name none.
func (f *groupFlags) group() (*members.Group, error) {
	switch {
	case len(f.Peers) == 0 && f.ClusterKey == "":
		return nil, nil
	case len(f.Peers) == 0 || f.ClusterKey == "":
		return nil, terminal.Usagef("--peers and --cluster-key need each other; specify both")
	}
	g, err := members.NewGroup(f.Peers, f.ClusterKey)
	if err != nil {
		return nil, terminal.WithExit(err, terminal.ExitUsage)
	}
	return g, nil
}

// httpsFlags configure the encryption between clients and a coordinator. They convert to coordinator.HTTPS.
type httpsFlags struct {
	Encryption coordinator.Encryption `help:"TLS mode if you give no certificate: auto generates one if other machines can connect; own always generates one; off uses HTTP, for use behind an HTTPS proxy. Default: auto." name:"tls" enum:"auto,own,off" default:"auto" placeholder:"MODE"`
	Cert       string                 `help:"File with the certificate and its chain (PEM). It is reloaded when it changes." name:"tls-cert" type:"path" placeholder:"FILE"`
	Key        string                 `help:"File with the certificate's key (PEM)." name:"tls-key" type:"path" placeholder:"FILE"`
	Domains    []string               `help:"Get a certificate for this domain from Let's Encrypt, accepting its terms. The domain's port 443 must reach --listen or --acme-listen." name:"acme" placeholder:"DOMAIN"`
	Challenges string                 `help:"With --acme: also answer ACME challenges at this address, usually :443, so that clients can keep their port." name:"acme-listen" placeholder:"HOST:PORT"`
	Email      string                 `help:"With --acme: your e-mail address, for warnings from the certificate authority." name:"acme-email" placeholder:"ADDRESS"`
	Directory  string                 `help:"With --acme: use this certificate authority instead of Let's Encrypt." name:"acme-directory" placeholder:"URL"`
}

// A bucket's keys are passed in environment variables, because every user of the machine can read flags.
const (
	accessKeyVariable = "SHEAF_S3_ACCESS_KEY"
	secretKeyVariable = "SHEAF_S3_SECRET_KEY"
)

// s3Flags say which bucket a cluster keeps its blobs in.
type s3Flags struct {
	Endpoint string `help:"Keep programs, inputs and large outputs on this S3 server instead of the coordinators' disks. All coordinators must use it from the start. Credentials come from SHEAF_S3_ACCESS_KEY and SHEAF_S3_SECRET_KEY, or from --s3-keys." placeholder:"URL"`
	Bucket   string `help:"The bucket, which must exist." placeholder:"NAME"`
	Region   string `help:"The bucket's region. Default: us-east-1." placeholder:"NAME"`
	Prefix   string `help:"Prefix for the names of all objects." placeholder:"NAME"`
	Hidden   bool   `help:"Proxy all S3 traffic through the coordinators, if clients cannot reach the S3 server. By default, clients connect to S3 directly."`
	Keys     string `help:"File with two lines: the access key and the secret key." type:"path" placeholder:"FILE"`
}

// config returns the bucket's configuration, or nil if the flags name no bucket.
func (f *s3Flags) config(ctx context.Context) (*s3.Config, error) {
	if f.Endpoint == "" {
		if f.Bucket+f.Keys+f.Region+f.Prefix != "" {
			return nil, terminal.Usagef("--s3-bucket and the other S3 flags require --s3-endpoint URL")
		}
		return nil, nil
	}
	c := s3.Config{Endpoint: f.Endpoint, Bucket: f.Bucket, Region: f.Region, Prefix: f.Prefix, Keys: s3.NewKeys(os.Getenv(accessKeyVariable), os.Getenv(secretKeyVariable))}
	var err error
	if f.Keys != "" {
		c.Keys, err = s3.ReadKeys(ctx, f.Keys)
	}
	if err := cmp.Or(err, c.Validate()); err != nil {
		return nil, terminal.WithExit(err, terminal.ExitUsage)
	}
	return &c, nil
}
