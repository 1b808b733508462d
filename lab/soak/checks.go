package soak

import "context"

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
	return s.FinalChecks(ctx)
}
