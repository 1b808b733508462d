package cluster

import (
	"context"

	"github.com/sheafgrid/sheaf/addons/cpython/download"
)

// Go programs submit scripts without installing a runtime, so this file imports an add-on.

// FetchPython downloads the cluster's Python runtime to path. It serves as software.PythonTools.Fetch.
func (c *Client) FetchPython(ctx context.Context, path string) error {
	return download.Cluster{Account: c.account, Logf: c.logf}.Fetch(ctx, path)
}
