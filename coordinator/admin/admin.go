// Package admin is the operator's client for a running cluster. It changes the membership, and looks up accounts and
// machines. It prints nothing, and is not an API.
package admin

import (
	"context"
	"time"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/account"
	"github.com/sheafgrid/sheaf/publisher/cluster"
)

// Client is an operator's connection to a cluster. The coordinators decide what its key is allowed to do.
type Client struct {
	*account.Account
	*cluster.Client
}

// New returns a client that acts in the name of a connected account.
func New(a *account.Account) *Client { return &Client{a, cluster.New(a)} }

// AwaitCluster gives the cluster a few seconds to pass a check.
func (c *Client) AwaitCluster(ctx context.Context, check func(protocol.ClusterView) error) (protocol.ClusterView, error) {
	for deadline := time.Now().Add(4 * time.Second); ; time.Sleep(200 * time.Millisecond) {
		cluster, err := c.Remote.Cluster(ctx)
		if err != nil {
			return cluster, err
		}
		if err := check(cluster); err == nil || time.Now().After(deadline) {
			return cluster, err
		}
	}
}

// Policy returns the current policy, and the announced policy if there is one.
func (c *Client) Policy(ctx context.Context) (protocol.PolicyView, error) {
	return account.Get[protocol.PolicyView](ctx, c.Account, protocol.PathPolicy)
}
