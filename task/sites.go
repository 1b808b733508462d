package task

// validateSites limits trusted sites to plain replication. The other checks rest on independent accounts.
func (s *JobSpec) validateSites() error {
	switch {
	case !s.Check.TrustedSites:
		return nil
	case s.Check.Bound != 0:
		return refuse("check.trusted_sites: an error-rate bound assumes independent checkers, and one site's machines are not independent; use replicate: 2 instead of bound")
	case s.Prove != nil:
		return refuse("check.trusted_sites: proofs are always checked by other accounts; use replicate: 2 instead of proof")
	case s.Compare != nil:
		return refuse("check.trusted_sites: a comparison program is always run by two accounts; remove compare, and round the outputs so that they match exactly")
	case s.Check.Replicate < 2:
		return refuse("check.trusted_sites: with replicate: 1, no result is confirmed at all; use replicate: 2, or remove trusted_sites")
	}
	return nil
}
