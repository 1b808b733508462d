package soak

import (
	"context"
	"fmt"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
)

// upgradePause is how long each mix of old and new coordinators carries the load.
const upgradePause = 10 * time.Second

// upgrade restarts one coordinator after the other with this program, and waits for the cluster version to rise.
func (s *soak) upgrade(ctx context.Context) error {
	before, err := s.clusterVersion(s.nodes[0])
	if err != nil {
		return err
	}
	s.startBurst()
	for _, n := range s.nodes {
		if err := s.SuperviseFor(ctx, upgradePause); err != nil {
			return err
		}
		for _, other := range s.nodes {
			version, err := s.clusterVersion(other)
			if err == nil && version > before {
				s.Problem("%s reports cluster version %d while %s still runs the old program", other.Name, version, n.Name)
			}
		}
		s.Say("Upgrading %s", n.Name)
		if err := s.Shutdown(ctx, n.Process); err != nil {
			return err
		}
		n.Program = ""
		if err := s.Recover(ctx, n.Process); err != nil {
			return err
		}
	}
	for _, n := range s.nodes {
		if err := s.Retry(ctx, func() error { return s.hasNewestVersion(n) }); err != nil {
			return err
		}
	}
	s.Say("The upgrade is complete: the cluster version went from %d to %d", before, state.Newest)
	return nil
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
