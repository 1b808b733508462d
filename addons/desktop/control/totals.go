package control

import "github.com/sheafgrid/sheaf/protocol"

// Tallies adds up what this machine, and all of its owner's machines, have contributed to the client's clusters.
// complete reports whether every cluster has sent its totals.
func (s Status) Tallies() (machine, account protocol.Tally, complete bool) {
	add := func(sum *protocol.Tally, t protocol.Tally) {
		sum.Valid += t.Valid
		sum.Credit += t.Credit
		sum.PendingResults += t.PendingResults
		sum.PendingCredit += t.PendingCredit
	}
	complete = len(s.Clusters) > 0
	for _, k := range s.Clusters {
		if k.Totals == nil {
			complete = false
			continue
		}
		add(&machine, k.Totals.Host)
		add(&account, k.Totals.Account)
	}
	return machine, account, complete
}

// Listing returns the owner's public name and team on the first cluster that lists the owner.
func (s Status) Listing() (name, team string) {
	for _, k := range s.Clusters {
		if k.Totals == nil || k.Totals.Name == "" {
			continue
		}
		if k.Totals.Team != nil {
			team = k.Totals.Team.Name
		}
		return k.Totals.Name, team
	}
	return "", ""
}
