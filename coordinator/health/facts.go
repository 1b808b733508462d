// Package health decides whether a cluster can commit, store results and serve what it holds, and words each cause and
// remedy. Every page, command and metric reports its verdict.
//
// The package is pure. It never takes a missing fact for a failure, or a silent node for a lost one.
package health

import (
	"math"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/task"
)

// Facts are what one node knows about its cluster.
type Facts struct {
	Self, Leader task.NodeID
	Nodes        []Node
	TimeBehind   time.Duration // how far cluster time lags behind the clocks
	Refused      Refusals      // by any node
	Unconfirmed  bool          // the cluster was restored, and no admin has confirmed who has access
}

// Refusals are the sizes of results that were lately refused for lack of room, one for each job.
type Refusals map[task.JobNumber]int64

func (r Refusals) largest() (most int64) {
	for _, size := range r {
		most = max(most, size)
	}
	return most
}

// Node is the latest news of one member.
type Node struct {
	Report
	Name      task.NodeID
	Votes     bool
	Silent    string        // why it did not answer the latest poll
	Missed    int           // polls that it has missed in a row while there was a leader
	OutOfDate bool          // it is silent because one side rejects the date of the other's certificate
	Unknown   bool          // it is starting, or has not been polled lately
	OlderCopy bool          // it will not vote until its peers have told it what it missed
	Kept      bool          // it has left Raft to keep entries that the cluster lacks
	Diverged  bool          // its state differs from the others'
	NoBOINC   bool          // BOINC is on, but cannot verify its certificate
	Behind    uint64        // log entries
	DiskFree  int64         // negative if unknown
	Clock     time.Duration // ahead of the median
}

// Report is what a node says about itself. Older programs omit fields, so zero means well or unknown.
type Report struct {
	Spare              int64  `json:"spare_bytes,omitempty"` // room for blobs; negative if there is none
	NotReady           string `json:"not_ready,omitempty"`
	CertificateWarning string `json:"certificate_warning,omitempty"`
	BucketError        string `json:"bucket_error,omitempty"`
	Elections          int    `json:"elections,omitempty"` // leaders that it saw fail in the last ten minutes
	Lost               int    `json:"lost,omitempty"`      // blobs of which it can find no good copy

	Refused Refusals `json:"refused,omitempty"`
}

func (n Node) silent() bool   { return n.Silent != "" }
func (n Node) down() bool     { return n.silent() && !n.OutOfDate }
func (n Node) absent() bool   { return n.silent() || n.OlderCopy || n.Kept }
func (n Node) noBucket() bool { return n.BucketError != "" }

// wrongDate reports whether a node's clock may be a day from another's, so that the two cannot open new connections.
func (n Node) wrongDate() bool { return n.OutOfDate || !n.silent() && n.Clock.Abs() >= 12*time.Hour }

// full reports whether a node lacks room for results. A disk stops filling when the next result does not fit, but a host
// must not be able to make a roomy disk look full.
func (f Facts) full(n Node) bool {
	return n.Spare != 0 && n.Spare <= max(fullBelow, min(f.Refused.largest(), lowRoom))
}

// voters returns the names of the voting nodes that match. A nil function matches all.
func (f Facts) voters(match func(Node) bool) (names []string) {
	for _, n := range f.Nodes {
		if n.Votes && (match == nil || match(n)) {
			names = append(names, string(n.Name))
		}
	}
	return names
}

// margin returns how many voters may fail besides those that match. It is negative if no majority is left.
func (f Facts) margin(failed func(Node) bool) int {
	return (len(f.voters(nil))-1)/2 - len(f.voters(failed))
}

// Room returns the most bytes that a majority could store. When in doubt, it errs on the high side.
func (f Facts) Room() int64 {
	var rooms []int64
	for _, n := range f.Nodes {
		switch {
		case !n.Votes:
		case n.silent() || n.Kept || n.noBucket():
			rooms = append(rooms, 0)
		case n.Spare == 0:
			rooms = append(rooms, math.MaxInt64)
		default:
			rooms = append(rooms, max(n.Spare, 0))
		}
	}
	if len(rooms) == 0 || f.Leader != "" && f.margin(Node.absent) < 0 { // a leader implies a majority, so the poll is suspect
		return math.MaxInt64
	}
	slices.Sort(rooms)
	return rooms[(len(rooms)-1)/2]
}
