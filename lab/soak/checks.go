package soak

import (
	"context"
	"path/filepath"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/protocol"
)

// finalChecks checks what needs a cluster at rest, and stops the coordinators.
func (s *soak) finalChecks(ctx context.Context) error {
	for _, name := range s.report.missing(s.workloads(), s.cfg.HangingDisks) {
		s.problem("the test is inconclusive: it had no %s", name)
	}
	for _, v := range s.volunteers {
		terminate(ctx, v)
	}
	s.volunteers = nil // no longer supervised
	if err := s.checkLedger(ctx); err != nil {
		return err
	}
	if _, err := s.Command(ctx, "log", "verify", "--server", s.anyURL()); err != nil {
		s.problem("%v", err)
	}
	if err := s.awaitBaseline(ctx); err != nil {
		s.problem("%v", err)
		for _, n := range s.nodes {
			s.saveProfiles(n, "leak")
		}
	}
	equal, _, err := s.SameState(ctx)
	if err != nil {
		return err
	}
	s.report.StatesEqual = equal
	if !equal {
		s.problem("R3: the coordinators' states differ")
	}
	return s.checkDataDirectories(ctx)
}

// checkLedger checks that hosts earned exactly the credit that projects spent (C1).
func (s *soak) checkLedger(ctx context.Context) error {
	var overview protocol.OverviewView
	if err := s.read(ctx, protocol.PathOverview, &overview); err != nil {
		return err
	}
	hosts, err := s.Hosts()
	if err != nil {
		return err
	}
	var earned int64
	for _, h := range hosts {
		earned += h.Credit
	}
	if earned != overview.Credit {
		s.problem("C1: hosts earned %d credits, but projects spent %d", earned, overview.Credit)
	}
	return nil
}

// checkDataDirectories stops the coordinators, and runs fsck on the data of each.
func (s *soak) checkDataDirectories(ctx context.Context) error {
	s.say("Stopping the coordinators and checking their data")
	for _, n := range s.nodes {
		s.stopInTime(ctx, n)
	}
	for _, n := range s.nodes {
		dir := filepath.Join(s.Dir, n.Name)
		if _, err := s.Command(ctx, "operator", "fsck", dir); err != nil {
			s.problem("%v", err)
		}
		var err error
		if n.report.DataBytes, err = fsutil.Size(dir); err != nil {
			return err
		}
	}
	return nil
}
