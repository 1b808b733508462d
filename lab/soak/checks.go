package soak

import (
	"context"

	"github.com/sheafgrid/sheaf/internal/fsutil"
)

// finalChecks checks that every activity took place and that nothing leaked, and then runs the checks of all fault tests.
func (s *soak) finalChecks(ctx context.Context) error {
	for _, name := range s.report.missing(s.workloads(), s.cfg.HangingDisks) {
		s.Problem("the test is inconclusive: it had no %s", name)
	}
	s.StopClients(ctx)
	if err := s.awaitBaseline(ctx); err != nil {
		s.Problem("%v", err)
		for _, n := range s.nodes {
			s.saveProfiles(n, "leak")
		}
	}
	if err := s.FinalChecks(ctx); err != nil {
		return err
	}
	for _, n := range s.nodes {
		var err error
		n.report.DataBytes, err = fsutil.Size(s.DataOf(n.Process))
		if err != nil {
			return err
		}
	}
	return nil
}
