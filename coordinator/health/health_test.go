package health_test

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/health"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

var conditions = map[string]health.Node{
	"well":      {Report: health.Report{Spare: 1 << 40}},
	"old":       {}, // reports nothing
	"starting":  {Unknown: true},
	"down":      {Silent: "dial secret:8710"},
	"cut-off":   {Silent: "timed out", Missed: 3},
	"full":      {Report: health.Report{Spare: -1, NotReady: "its disk is full"}},
	"tight":     {Report: health.Report{Spare: 50 << 20}},
	"no-bucket": {Report: health.Report{BucketError: "secret.example.org"}},
	"unready":   {Report: health.Report{NotReady: "/secret/.probe"}},
	"expiring":  {Report: health.Report{CertificateWarning: "/secret/cert.pem"}},
	"lossy":     {Report: health.Report{Lost: 2}},
	"restless":  {Report: health.Report{Elections: 4}},
	"lagging":   {Behind: 200_000},
	"late":      {Clock: -time.Minute},
	"days-late": {Clock: -48 * time.Hour},
	"outdated":  {Silent: "certificate expired", OutOfDate: true, Missed: 3},
	"expired":   {Silent: "certificate expired", OutOfDate: true},
	"copy":      {OlderCopy: true},
	"kept":      {Kept: true},
	"kept-down": {Kept: true, Silent: "timed out"},
}

// facts describes nodes n1, n2 and so on, as n1 sees them.
func facts(leader task.NodeID, nodes ...string) health.Facts {
	f := health.Facts{Self: "n1", Leader: leader}
	for i, condition := range nodes {
		n := conditions[condition]
		n.Name, n.Votes, n.DiskFree = task.NodeID(fmt.Sprint("n", i+1)), true, -1
		f.Nodes = append(f.Nodes, n)
	}
	return f
}

func TestAssess(t *testing.T) {
	for _, c := range []struct {
		leader             task.NodeID
		nodes, kinds, says string
	}{
		{"n1", "well old old", "", ""},
		{"n1", "well", "fragile", "add two more"},
		{"n1", "well well starting", "not-ready", "before you stop another"},
		{"n1", "expiring unready lagging", "certificate not-ready not-ready", "/secret/.probe"},
		{"n1", "well well down", "node-down fragile", "--replace n3"},
		{"n1", "well well full", "disk-full fragile", "--reclaim"},
		{"n1", "full well well", "cannot-store disk-full", "no disk space on n1"},
		{"n1", "well full down", "cannot-store disk-full node-down", "no answer from n3, and no disk space on n2"},
		{"n1", "well full kept", "cannot-store kept-entries disk-full", "no disk space on n2"},
		{"n1", "well well well full down", "disk-full node-down fragile", "one more failure"},
		{"n1", "no-bucket", "cannot-store no-bucket", "S3"},
		{"", "well well well", "no-leader", "an election"},
		{"", "well down down", "no-leader node-down node-down", "start or reconnect n2, n3; only if"},
		{"n2", "well down well", "node-down fragile", "n2 is not responding"}, // Raft still hears the leader
		{"n1", "well down down", "node-down node-down fragile", "check its network"},
		{"n1", "well outdated outdated", "cannot-store wrong-clock wrong-clock", "correct the clocks of n1, n2, n3"},
		{"n1", "well cut-off cut-off", "cannot-store node-down node-down", "no answer from n2, n3"},
		{"", "well expired down down down", "no-leader wrong-clock node-down node-down node-down", "NTP; start or reconnect n3, n4, n5; only if"},
		{"", "copy days-late down", "no-leader older-copy node-down wrong-clock", "operator restore"},
		{"", "well copy down", "no-leader older-copy node-down", "start or reconnect n3"},
		{"n1", "well well kept-down", "kept-entries fragile", "keep its data directory"},
		{"", "kept well well", "kept-entries fragile", "keep its data directory"},
		{"n1", "well lossy down", "lost-data node-down fragile", "n3, which may have copies"},
		{"n1", "well late down", "node-down wrong-clock fragile", "clocks of n1 and n2 differ"},
		{"n1", "well well expired", "wrong-clock fragile", "n1 cannot connect to n3"},
		{"", "well expired down", "no-leader wrong-clock node-down", "correct the clocks"},
		{"", "well days-late down", "no-leader node-down wrong-clock", "correct the clocks"},
		{"n1", "well restless late", "wrong-clock unstable-leader", "--timing"},
	} {
		h := health.Assess(facts(c.leader, strings.Fields(c.nodes)...))
		var kinds []string
		for _, p := range h.Problems {
			kinds = append(kinds, p.Kind)
		}
		if strings.Join(kinds, " ") != c.kinds || !strings.Contains(fmt.Sprint(h), c.says) {
			t.Errorf("%s, led by %q: got %v %v, want %s and %q", c.nodes, c.leader, kinds, h, c.kinds, c.says)
		}
	}
}

func TestAFullNodeSaysWhatIsFree(t *testing.T) {
	f := facts("n1", "full")
	f.Nodes[0].DiskFree = 900 << 20
	if h := fmt.Sprint(health.Assess(f)); !strings.Contains(h, "900.0 MiB free") {
		t.Errorf("got %s, want the free space", h)
	}
}

func TestRoom(t *testing.T) {
	for nodes, want := range map[string]int64{
		"well well full": 1 << 40, "well tight down": 50 << 20, "well full down": 0, "well full": 0, "well full kept": 0,
		"no-bucket": 0, "well no-bucket down": 0, "well well no-bucket": 1 << 40,
		"full old starting": math.MaxInt64, "well down down": math.MaxInt64, "": math.MaxInt64,
	} {
		if got := facts("n1", strings.Fields(nodes)...).Room(); got != want {
			t.Errorf("%s: room for %d bytes, want %d", nodes, got, want)
		}
	}
}

func TestEveryCombination(t *testing.T) {
	for a := range conditions {
		for b := range conditions {
			for c := range conditions {
				checkAdvice(t, facts("", a, b, c))
				checkAdvice(t, facts("n1", a, b, c))
			}
		}
	}
}

func checkAdvice(t *testing.T, f health.Facts) {
	t.Helper()
	h := health.Assess(f)
	for _, n := range f.Nodes {
		if strings.Contains(fmt.Sprint(h), "--replace "+string(n.Name)) && (n.Kept || h.Blocking(protocol.AbilityCommits) != nil) {
			t.Fatalf("%+v: replacing %s would fail or lose data: %v", f, n.Name, h)
		}
	}
	gone := slices.DeleteFunc(slices.Clone(f.Nodes), func(n health.Node) bool { return !n.Kept && !n.OlderCopy && (n.Silent == "" || n.OutOfDate) })
	if f.Leader == "" && strings.Contains(fmt.Sprint(h), "SURVIVOR") != (len(gone) > 1) {
		t.Fatalf("%+v: a rescue must be advised exactly if most nodes are gone: %v", f, h)
	}
	if public := fmt.Sprint(health.Public(h)); strings.Contains(public, "secret") {
		t.Fatalf("%+v: the public sees %s", f, public)
	}
	if f.Room() == 0 && h.Blocking(protocol.AbilityResults) == nil {
		t.Fatalf("%+v: uploads are refused without a cause: %v", f, h)
	}
	if slices.IndexFunc(h.Problems, func(p protocol.Problem) bool { return len(p.Blocks) > 0 }) > 0 {
		t.Fatalf("%+v: a warning comes before an outage: %v", f, h)
	}
}

func TestRefusedLargeResultIsNeverWell(t *testing.T) {
	f := facts("n1", "well", "well", "well")
	f.Refused = health.Refusals{1: 2 << 40, 2: 1}
	if h := health.Assess(f); len(h.Problems) != 1 || !strings.Contains(h.Problems[0].Cause, "2048.0 GiB") {
		t.Errorf("got %v, want a problem that names the result's size", h)
	}
	if f.Obstacle(1) == nil || f.Obstacle(2) != nil || f.Obstacle(3) != nil {
		t.Error("only job 1 should be blocked")
	}
	f.Refused = health.Refusals{1: 1 << 30, 2: 1}
	if h := health.Assess(f); len(h.Problems) > 0 {
		t.Errorf("the result fits now, but got %v", h)
	}
}

func TestRefusedResultMakesTightDisksFull(t *testing.T) {
	for condition, want := range map[string]bool{"tight": true, "well": false, "old": false} {
		f := facts("n1", condition)
		f.Refused = health.Refusals{1: math.MaxInt64, 2: 1}
		if h := health.Assess(f); (h.Blocking(protocol.AbilityResults) != nil) != want {
			t.Errorf("%s: %v", condition, h)
		}
	}
}
