package agreements

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/account"
)

// visitTimeout limits the whole conversation with another cluster.
const visitTimeout = 10 * time.Second

// errKeyChanged means that a partner's address leads to a cluster with another key than the agreed one.
var errKeyChanged = errors.New("its key differs from the one in the agreement")

// inspect reads the partner list at addresses that the user gave, and reports where they lead. It signs nothing.
func inspect(ctx context.Context, a *account.Account, urls []string) (*protocol.PartnerList, remote.Network, error) {
	ctx, cancel := context.WithTimeout(ctx, min(visitTimeout, a.Config.Timeout))
	defer cancel()
	v, err := a.Visit(ctx, remote.Config{URLs: urls})
	if err != nil {
		return nil, 0, timedOut(ctx, err)
	}
	defer v.Remote.Close()
	return v.List, v.Remote.Network(), nil
}

// VisitAll connects to clusters from the home cluster's partner list, all at once and without a key. It calls use for
// each one that still has the listed key, and returns each one's error.
func VisitAll(ctx context.Context, a *account.Account, refs []protocol.ClusterRef, use func(context.Context, int, *account.Visit) error) []error {
	ctx, cancel := context.WithTimeout(ctx, min(visitTimeout, a.Config.Timeout))
	defer cancel()
	errs := make([]error, len(refs))
	var wg sync.WaitGroup
	for i, ref := range refs {
		wg.Go(func() {
			v, err := visitListed(ctx, a, ref)
			if err == nil {
				err = use(ctx, i, v)
				v.Remote.Close()
			}
			errs[i] = timedOut(ctx, err)
		})
	}
	wg.Wait()
	return errs
}

func visitListed(ctx context.Context, a *account.Account, ref protocol.ClusterRef) (*account.Visit, error) {
	v, err := a.Visit(ctx, remote.Config{URLs: ref.URLs, Cluster: ref.ID, Referrer: a.Remote.Network()})
	switch {
	case errors.Is(err, remote.ErrOtherCluster), errors.Is(err, protocol.ErrFingerprint):
		return nil, errKeyChanged
	case err == nil && v.List.Cluster.Key != ref.Key:
		v.Remote.Close()
		return nil, errKeyChanged
	}
	return v, err
}

// timedOut replaces an error that the visit's time limit has caused.
func timedOut(ctx context.Context, err error) error {
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return fmt.Errorf("%w in time", remote.ErrUnreachable)
	}
	return err
}
