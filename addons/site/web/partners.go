package web

import (
	"github.com/sheafgrid/sheaf/protocol"
)

// Partners is the page about the clusters that this one lends its volunteers to, and about its successor.
type Partners struct {
	Top
	Agreed  protocol.Partnerships
	Lending protocol.LendingView
}

// Moving reports whether the closing notice names this same cluster at new addresses.
func (t Top) Moving() bool {
	return t.Cluster.Closing != nil && t.Cluster.Closing.Successor.ID == t.Cluster.Cluster
}

// Successor returns a header from which commands for the successor can be made. The cluster must be closing.
func (t Top) Successor() Top { return Top{URL: t.Cluster.Closing.Successor.URLs[0]} }

// Lend returns the command with which another cluster's operator lends to this cluster.
func (p Partners) Lend() string { return "sheaf operator partners add " + p.address() + p.plain() }
