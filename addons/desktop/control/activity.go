package control

import "github.com/sheafgrid/sheaf/client/plan"

// Activity sums up a status in words that complete "Sheaf is". The page and the tray both show it.
func (s Status) Activity() string {
	switch {
	case s.Rules.Paused:
		return "paused"
	case s.Rules.Finishing:
		return "finishing"
	case s.Code == plan.CodeComputing:
		return "computing"
	case s.Active():
		return "between tasks"
	case s.Code == "", s.Code == plan.CodePreparing, s.Code == plan.CodeCalling && !s.Enrolled:
		return "getting ready"
	}
	return "idle"
}

// Active reports whether the client is computing or between tasks. Both have the same colour, so that it does not
// flicker during a series of short tasks.
func (s Status) Active() bool { return s.Busy && !s.Rules.Paused && s.Code != plan.CodeCrowded }

// NeedsCluster reports whether the client is waiting for its owner to choose a cluster.
func (s Status) NeedsCluster() bool { return s.Code == CodeSetup || s.Code == CodeLeft }
