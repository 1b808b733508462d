package remote

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// ErrMixedClusters is wrapped, together with ErrOtherCluster, if Config.URLs lead to more than one cluster.
var ErrMixedClusters = errors.New("the addresses lead to different clusters")

// How long the other addresses have to answer, once one has.
const (
	memberGrace   = 200 * time.Millisecond // the cluster lists the address as its own, so a surprise is unlikely
	unlistedGrace = 1500 * time.Millisecond
)

// compareGiven checks that all of Config.URLs lead to the cluster that has answered at first. An address that does not
// answer promptly is skipped, with a remark unless it is a member's.
func (r *Remote) compareGiven(ctx context.Context, first protocol.Address, view protocol.ClusterView) error {
	errs := make([]error, len(r.given))
	var wg sync.WaitGroup
	for i, at := range r.given {
		if at != first {
			wg.Go(func() { errs[i] = r.compare(ctx, at, first, view) })
		}
	}
	wg.Wait()
	return cmp.Or(errs...)
}

func (r *Remote) compare(ctx context.Context, at, first protocol.Address, view protocol.ClusterView) error {
	grace := unlistedGrace
	r.mu.Lock()
	isMember := slices.ContainsFunc(r.addresses, func(member protocol.Address) bool { return member.Base == at.Base })
	r.mu.Unlock()
	if isMember {
		grace = memberGrace
	}
	ctx, cancel := context.WithTimeout(ctx, grace)
	defer cancel()
	var other protocol.ClusterView
	err := r.getJSON(ctx, at, protocol.PathCluster, nil, maxView, &other)
	switch {
	case err != nil || other.Cluster.IsZero():
		if !isMember {
			r.cfg.Logger.Info(fmt.Sprintf("no coordinator answered at %s; using the cluster at %s, which does not list that address", at.Base, first.Base))
		}
	case other.Cluster != view.Cluster:
		return fmt.Errorf("%w: %s belongs to cluster %s, but %s %w, %s; give the addresses of only one cluster", ErrMixedClusters, first.Base, view.Cluster, at.Base, ErrOtherCluster, other.Cluster)
	case disjoint(view.Members, other.Members):
		return fmt.Errorf("%w: %s belongs to cluster %s, but %s %w with the same ID; one may have been restored from the other's backup, so give the addresses of only one", ErrMixedClusters, first.Base, view.Cluster, at.Base, ErrOtherCluster)
	}
	return nil
}

// disjoint reports whether two clusters both name their members, and have none in common.
func disjoint(a, b []protocol.Member) bool {
	nodes := map[task.NodeID]bool{}
	for _, m := range a {
		nodes[m.Node] = true
	}
	return len(a) > 0 && len(b) > 0 && !slices.ContainsFunc(b, func(m protocol.Member) bool { return nodes[m.Node] })
}
