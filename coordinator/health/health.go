package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// kind is a protocol.Problem.Kind. Scripts and alerts depend on these names.
type kind string

const (
	noLeader       kind = "no-leader"
	cannotStore    kind = "cannot-store"
	keptEntries    kind = "kept-entries"
	lostData       kind = "lost-data"
	unconfirmed    kind = "unconfirmed"
	nodeDown       kind = "node-down"
	olderCopy      kind = "older-copy"
	diverged       kind = "diverged"
	notReady       kind = "not-ready"
	diskFull       kind = "disk-full"
	diskLow        kind = "disk-low"
	noBucket       kind = "no-bucket"
	wrongClock     kind = "wrong-clock"
	certificate    kind = "certificate"
	noBOINC        kind = "no-boinc"
	unstableLeader kind = "unstable-leader"
	fragile        kind = "fragile"
)

// Limits beyond which something is a problem.
const (
	fullBelow    = 2 << 20   // bytes of room for blobs
	lowRoom      = 256 << 20 // likewise
	lowDisk      = 2 << 30   // free bytes, including the reserve
	farBehind    = 100_000   // log entries
	maxElections = 3
	maxMissed    = 2 // polls in a row
)

const makeRoom = "free up disk space, change --reserve or --quota, or run 'sheaf operator storage --reclaim'; to delete results, first run 'sheaf operator forget JOB-ID --notice 0 --reason TEXT'"

// Assess returns a cluster's problems, the most urgent first.
func Assess(f Facts) protocol.Health {
	a := assessment{f, []protocol.Problem{}}
	a.leadership()
	a.storage()
	a.data()
	if f.Unconfirmed {
		a.add(unconfirmed, "", "the cluster has been restored, and hands out no tasks until its first admin confirms who has access",
			"review its members and shares with 'sheaf operator access', then run 'sheaf operator access confirm'", protocol.AbilityResults)
	}
	for _, n := range f.Nodes {
		a.presence(n)
		if !n.silent() && !n.Unknown {
			a.condition(n)
		}
	}
	if p := f.tooLarge(f.Refused.largest()); p != nil {
		a.problems = append(a.problems, *p)
	}
	a.clocks()
	a.clusterTime()
	a.resilience()
	return protocol.Health{Problems: a.problems}
}

// Public returns what anyone may see: the problems that users can notice, without their details.
func Public(h protocol.Health) (public protocol.Health) {
	for _, p := range h.Problems {
		if len(p.Blocks) > 0 || slices.Contains([]kind{nodeDown, olderCopy, fragile}, kind(p.Kind)) {
			p.Detail = ""
			public.Problems = append(public.Problems, p)
		}
	}
	return public
}

type assessment struct {
	Facts
	problems []protocol.Problem
}

// add records a problem. The result is valid until the next call.
func (a *assessment) add(k kind, node task.NodeID, cause, remedy string, blocks ...protocol.Ability) *protocol.Problem {
	a.problems = append(a.problems, protocol.Problem{Kind: string(k), Node: node, Cause: cause, Remedy: remedy, Blocks: blocks})
	return &a.problems[len(a.problems)-1]
}

func list(names []string) string { return strings.Join(names, ", ") }

// led reports whether there is a leader, and the polls confirm its majority. A deposed leader may not know it yet.
func (f Facts) led() bool { return f.Leader != "" && f.margin(Node.absent) >= 0 }

// leadership takes Raft's word for whether there is a leader. Polls can be slow, so they only explain why there is none.
func (a *assessment) leadership() {
	hasLeader := a.Leader != ""
	if slices.ContainsFunc(a.Nodes, func(n Node) bool { return n.Kept && n.Name == a.Self }) {
		hasLeader = a.margin(Node.absent) >= 0 // this node has left Raft, and has only the polls to go by
	}
	if hasLeader {
		return
	}
	cause := fmt.Sprintf("coordinator %s can find no leader", a.Self)
	var steps []string
	if len(a.voters(Node.wrongDate)) > 0 {
		cause += ", and the coordinators disagree about the date"
		steps = append(steps, a.correctClocks())
	}
	// A node that is cut off only by the date is alive, so it is no reason for a rescue.
	if a.margin(func(n Node) bool { return n.down() || n.OlderCopy || n.Kept }) < 0 {
		all := len(a.voters(nil))
		cause += fmt.Sprintf(": only %d of %d coordinators can vote, and %d are needed", all-len(a.voters(Node.absent)), all, all/2+1)
		first := "if this lasts"
		if down := a.voters(Node.down); len(down) > 0 {
			first = "start or reconnect " + list(down) + "; only if that is impossible"
		}
		steps = append(steps, first+", stop the survivors and rescue them together: 'sheaf operator restore SURVIVOR-DIRECTORY... --data NEW' (docs/run/rescue.md)")
	}
	remedy := cmp.Or(strings.Join(steps, "; "), "an election takes a few seconds; if this lasts, check that the coordinators can reach each other")
	a.add(noLeader, "", cause, remedy, protocol.AbilityCommits, protocol.AbilityResults, protocol.AbilityReads)
}

func (a *assessment) correctClocks() string {
	return "correct the clocks of " + list(a.voters(nil)) + ", preferably with NTP"
}

// storage checks that a majority can store blobs. The leader must be able to as well, because it seals results.
func (a *assessment) storage() {
	failing := a.voters(func(n Node) bool { return a.full(n) || n.noBucket() })
	majority := a.margin(func(n Node) bool { return a.full(n) || n.noBucket() || n.silent() || n.Kept }) >= 0
	cutOff := a.Leader != "" && a.margin(func(n Node) bool { return n.Missed > maxMissed }) < 0 // blobs travel the same way as polls
	if len(failing) == 0 && !cutOff || majority && !slices.Contains(failing, string(a.Leader)) {
		return
	}
	var causes, remedies []string
	blocks := []protocol.Ability{protocol.AbilityResults}
	if len(a.voters(func(n Node) bool { return n.OutOfDate })) > 0 && !majority { // Raft's connections can outlast a jump of the date
		causes, remedies = append(causes, "the coordinators disagree about the date"), append(remedies, a.correctClocks())
	}
	if names := a.voters(Node.down); len(names) > 0 && !majority {
		causes, remedies = append(causes, "no answer from "+list(names)), append(remedies, "start or reconnect "+list(names))
	}
	if names := a.voters(a.full); len(names) > 0 {
		causes, remedies = append(causes, "no disk space on "+list(names)), append(remedies, makeRoom)
	}
	if names := a.voters(Node.noBucket); len(names) > 0 {
		causes, remedies = append(causes, "no access to the bucket from "+list(names)), append(remedies, "check the S3 server and its keys")
		blocks = append(blocks, protocol.AbilityReads)
	}
	a.add(cannotStore, "", "results cannot be stored: "+strings.Join(causes, ", and "), strings.Join(remedies, "; "), blocks...)
}

// data reports acknowledged data that the cluster cannot serve.
func (a *assessment) data() {
	lost := 0
	for _, n := range a.Nodes {
		lost = max(lost, n.Lost) // nodes tend to miss the same blobs
		if n.Kept {
			a.add(keptEntries, n.Name, fmt.Sprintf("%s holds acknowledged changes that the cluster has lost", n.Name),
				"keep its data directory; stop the node, and recover them with 'sheaf operator restore ITS-DIRECTORY --data NEW --fork' (docs/run/rescue.md)", protocol.AbilityReads)
		}
	}
	if lost == 0 {
		return
	}
	remedy := "list them with 'sheaf operator storage', and recompute them or put good copies back with 'sheaf operator repair [FILE|DIRECTORY]'"
	if silent := a.voters(Node.silent); len(silent) > 0 {
		remedy = "start " + list(silent) + ", which may have copies, or " + remedy
	}
	a.add(lostData, "", fmt.Sprintf("stored files are damaged or missing on every coordinator that answers (%d so far)", lost), remedy, protocol.AbilityReads)
}

// presence reports why a node is not taking part.
func (a *assessment) presence(n Node) {
	name := string(n.Name)
	switch {
	case n.Kept: // any other advice could destroy the entries
	case n.OutOfDate:
		a.add(wrongClock, "", fmt.Sprintf("%s cannot connect to %s, because they disagree about the date", a.Self, name), "correct the wrong clock, preferably with NTP").Detail = n.Silent
	case n.silent():
		remedy := "start it, or check its network and its clock"
		if a.led() { // only a leader can admit a replacement
			remedy += "; if its data directory is permanently lost, start a new node with --replace " + name
		}
		a.add(nodeDown, n.Name, name+" is not responding", remedy).Detail = n.Silent
	case n.OlderCopy:
		a.add(olderCopy, n.Name, "the data directory of "+name+" may be an older copy, so the node will not vote until it has heard from the others",
			"start them; if one is permanently lost and this directory was only moved, stop "+name+" and delete its file raft/may-be-an-older-copy")
	case n.Diverged:
		a.add(diverged, n.Name, "the state of "+name+" differs from that of the other nodes", "the node should exit on its own; keep its data directory and replace the node")
	case n.Behind > farBehind:
		a.add(notReady, n.Name, fmt.Sprintf("%s is %d entries behind in the Raft log", name, n.Behind), "check whether its disk or network is slow")
	case n.Votes && a.led() && !a.full(n) && (n.Unknown || n.NotReady != "" && n.CertificateWarning == ""):
		a.add(notReady, n.Name, name+" is not ready", "wait for it before you stop another coordinator; if this lasts, read its log").Detail = n.NotReady
	}
}

// condition reports the faults of a node that answers.
func (a *assessment) condition(n Node) {
	name := string(n.Name)
	switch {
	case a.full(n) && n.DiskFree >= 0:
		a.add(diskFull, n.Name, name+" has no disk space left for results (its disk has "+quantity.BytesText(n.DiskFree)+" free, including the reserve)", makeRoom)
	case a.full(n):
		a.add(diskFull, n.Name, name+" has no disk space left for results", makeRoom)
	case n.Spare > 0 && n.Spare < lowRoom:
		a.add(diskLow, n.Name, name+" has disk space for only "+quantity.BytesText(n.Spare)+" of results", makeRoom)
	case n.DiskFree >= 0 && n.DiskFree < lowDisk:
		a.add(diskLow, n.Name, name+" has "+quantity.BytesText(n.DiskFree)+" of disk space left", makeRoom)
	}
	if n.noBucket() {
		a.add(noBucket, n.Name, name+" cannot use the bucket", "check the S3 server and its keys").Detail = n.BucketError
	}
	if n.CertificateWarning != "" {
		a.add(certificate, n.Name, "the certificate of "+name+" needs attention", "see docs/run/certificates.md").Detail = n.CertificateWarning
	}
	if n.NoBOINC {
		a.add(noBOINC, n.Name, "BOINC clients cannot use "+name+", which has no public certificate", "install one there with 'sheaf operator certificate', or run 'sheaf operator boinc disable'")
	}
}

// tooLarge returns the problem with a refused result that is too large for its refusal to make a disk count as full.
// It returns nil if the result fits now.
func (f Facts) tooLarge(size int64) *protocol.Problem {
	room := f.Room()
	if room <= lowRoom || size < room {
		return nil
	}
	cause := fmt.Sprintf("a result of %s cannot be stored, because a majority has room for only %s", quantity.BytesText(size), quantity.BytesText(room))
	return &protocol.Problem{Kind: string(diskLow), Cause: cause, Remedy: makeRoom}
}

// Obstacle returns the problem that stops one job while the others can go on, or nil.
func (f Facts) Obstacle(job task.JobNumber) *protocol.Problem { return f.tooLarge(f.Refused[job]) }

func (a *assessment) clocks() {
	known := slices.DeleteFunc(slices.Clone(a.Nodes), func(n Node) bool { return n.silent() || n.Unknown })
	for _, n := range known {
		switch {
		case n.Clock.Abs() <= protocol.MaxClockOffset:
		case len(known) == 2: // either could be wrong
			gap := quantity.DurationText((known[0].Clock - known[1].Clock).Abs())
			a.add(wrongClock, "", fmt.Sprintf("the clocks of %s and %s differ by %s", known[0].Name, known[1].Name, gap), "correct the wrong one, preferably with NTP")
			return
		default:
			a.add(wrongClock, n.Name, fmt.Sprintf("the clock of %s differs from the other nodes' clocks by %s", n.Name, quantity.DurationText(n.Clock.Abs())), "correct it, preferably with NTP")
		}
	}
}

func (a *assessment) clusterTime() {
	side, remedy := "behind", "check the clock, and add a coordinator: a single node does not trust a clock jump of more than 7 days"
	switch {
	case a.TimeBehind.Abs() < time.Minute:
		return
	case a.TimeBehind < 0:
		side, remedy = "ahead of", "check the clocks. Cluster time never goes backwards, but runs 1/16 slower until it matches them"
	}
	a.add(wrongClock, "", fmt.Sprintf("cluster time is %s %s the coordinators' clocks, so dates are off by that much", quantity.DurationText(a.TimeBehind.Abs()), side), remedy)
}

// resilience reports how close a working cluster is to failing.
func (a *assessment) resilience() {
	if slices.ContainsFunc(a.Nodes, func(n Node) bool { return n.Elections > maxElections }) {
		a.add(unstableLeader, "", fmt.Sprintf("the leader has changed more than %d times in ten minutes", maxElections),
			"look for crashes, paused machines and slow disks or links, or restart each coordinator with --timing wan")
	}
	switch voters := len(a.voters(nil)); {
	case protocol.Health{Problems: a.problems}.Blocking(protocol.AbilityResults) != nil: // it has already stopped
	case voters == 1:
		a.add(fragile, "", "there is only one voting coordinator, so losing its disk would lose all data", "add two more")
	case voters == 2:
		a.add(fragile, "", "there are only two voting coordinators, so the cluster stops if either fails", "add one more")
	case a.margin(func(n Node) bool { return n.absent() || a.full(n) }) <= 0:
		a.add(fragile, "", "one more failure will stop the cluster", "fix the other problems before you stop a coordinator")
	case voters%2 == 0:
		a.add(fragile, "", fmt.Sprintf("there are %d voting coordinators, which tolerate no more failures than %d would", voters, voters-1), "add or remove one")
	}
}
