// Package node joins a coordinator with all its add-ons, so that the check can follow the calls between them.
package node

import (
	"context"

	"github.com/sheafgrid/sheaf/addons/commons/loans"
	"github.com/sheafgrid/sheaf/addons/s3"
	"github.com/sheafgrid/sheaf/cmd/sheaf/fullnode"
	"github.com/sheafgrid/sheaf/coordinator"
)

func Open(ctx context.Context) (*coordinator.Coordinator, error) {
	return coordinator.Open(ctx, coordinator.Config{Addons: fullnode.Addons{DialPartner: loans.Dial}, Bucket: s3.Config{}})
}
