package soak

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
)

// upgradePause is how long each mix of old and new coordinators carries the load.
const upgradePause = 10 * time.Second

// upgrade restarts one coordinator after the other with this program, and waits for the cluster version to rise.
//
// An old program may deadlock under the load. Like an operator, upgrade then turns to that coordinator next, since the
// cluster may have no majority without it, and kills it if SIGTERM has no effect.
func (s *soak) upgrade(ctx context.Context) error {
	before, err := s.clusterVersion(s.nodes[0])
	if err != nil {
		return err
	}
	s.startBurst()
	old := slices.Clone(s.nodes)
	firstSilent := func() int { return slices.IndexFunc(old, func(n *node) bool { return n.silent.Load() }) }
	for len(old) > 0 {
		if err := s.superviseFor(ctx, upgradePause); err != nil {
			return err
		}
		next := max(0, firstSilent())
		n := old[next]
		old = slices.Delete(old, next, next+1)
		for _, other := range s.nodes {
			version, err := s.clusterVersion(other)
			if err == nil && version > before {
				s.problem("%s reports cluster version %d while %s still runs the old program", other.Name, version, n.Name)
			}
		}
		s.replaceProgram(ctx, n)
		err := retry(ctx, patience, func() error {
			s.supervise()
			if firstSilent() >= 0 {
				return nil
			}
			return s.caughtUp(ctx, n)
		})
		if err != nil {
			return err
		}
		n.excused.Store(false)
	}
	for _, n := range s.nodes {
		if err := retry(ctx, patience, func() error { return s.hasNewestVersion(n) }); err != nil {
			return err
		}
	}
	s.say("The upgrade is complete: the cluster version went from %d to %d", before, state.Newest)
	s.count(func(r *Report) { r.Upgrade.From, r.Upgrade.To = before, state.Newest })
	return nil
}

func (s *soak) replaceProgram(ctx context.Context, n *node) {
	s.say("Upgrading %s", n.Name)
	if !terminate(ctx, &n.member) {
		s.say("The old program ignored SIGTERM for %s, and was killed", quantity.DurationText(stopLimit))
		s.count(func(r *Report) { r.Upgrade.Killed++ })
	}
	n.Program = ""
	s.supervise()
}

func (s *soak) clusterVersion(n *node) (uint16, error) {
	var view protocol.ClusterView
	err := s.GetJSON(n.URL, protocol.PathCluster, &view)
	return view.Version, err
}

func (s *soak) hasNewestVersion(n *node) error {
	version, err := s.clusterVersion(n)
	if err == nil && version != state.Newest {
		err = fmt.Errorf("%s reports cluster version %d, want %d", n.Name, version, state.Newest)
	}
	return err
}
