package certificates

func (s *Source) LastFailure() error { return s.lastFailure() }
