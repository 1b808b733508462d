package audit_test

import (
	"math"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/addons/commons/audit"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
	"github.com/sheafgrid/sheaf/task/sheaves"
)

// Each thing that a log says of a result is held against the sheaf with the result.
func TestEvidenceIsHeldAgainstTheLog(t *testing.T) {
	job, liar := task.JobID{1}, task.Key{2}
	right, wrong := sheaves.Result{Output: task.Digest{1}}, sheaves.Result{Exit: 3, Output: task.Digest{2}}
	evidence := task.Sum(append(task.Leaf(1, wrong.Exit, wrong.Output), task.Leaf(1, right.Exit, right.Output)...))
	for name, c := range map[string]struct {
		change func(*sheaves.Sheaf)
		fault  string
	}{
		"as it was":        {func(*sheaves.Sheaf) {}, ""},
		"another result":   {func(s *sheaves.Sheaf) { s.Tasks[0].Result.Exit = 1 }, "entry 1: other evidence: the sheaf"},
		"another host":     {func(s *sheaves.Sheaf) { s.Hosts[0] = task.Key{9} }, "entry 0: other evidence: the host"},
		"nobody was wrong": {func(s *sheaves.Sheaf) { s.Tasks[1].Attempts[0].End = sheaves.Alike }, "entry 0: other evidence: the host"},
	} {
		s := &sheaves.Sheaf{Job: job, Bound: 1, Hosts: []task.Key{liar}, Tasks: []sheaves.Task{
			{Result: right}, {Result: right, Attempts: []sheaves.Attempt{{End: sheaves.Wrong, Result: wrong}}},
		}}
		var found []string
		a := audit.New(0, func(c audit.Contradiction) { found = append(found, c.String()) })
		e := a.Gather()
		for _, said := range []protocol.Announcement{
			&protocol.AnnouncedVerdict{Host: liar, Job: job, Task: 1, Evidence: evidence},
			&protocol.AnnouncedRelease{Job: job, Tasks: 2, Root: s.Root(), LevelRoot: s.Root()},
		} {
			a.Read(protocol.EncodeAnnouncement(1, said))
		}
		a.End("")
		c.change(s)
		if released := e.Hold(s, nil); released != 1 {
			t.Errorf("%s: entry %d released it, want 1", name, released)
		}
		if len(found) != min(1, len(c.fault)) || c.fault != "" && !strings.HasPrefix(found[0], c.fault) {
			t.Errorf("%s: found %q, want %q", name, found, c.fault)
		}
	}
}

// A class gets a little less than its floor where tasks end when they do. It is not less by
// much, and no number is too large to see that.
func TestFloorsAreHeld(t *testing.T) {
	const all = 100_000_000_000
	for _, c := range []struct {
		used, while, got uint64
		short            bool
	}{
		{all, all, all / 10, false},
		{all, all, all / 10 * 99 / 100, false},
		{all, all, all / 10 * 94 / 100, true},
		{all, all / 2, all / 20, false},
		{all, all / 2, all / 30, true},
		{all, all, 0, true},
		{all, 0, 0, false},
		{50_000_000, 50_000_000, 0, false}, // one core, for some hours
		{math.MaxUint64, math.MaxUint64, math.MaxUint64 / 10, false},
		{math.MaxUint64, math.MaxUint64, math.MaxUint64 / 11, true},
	} {
		d := &protocol.AnnouncedDay{Used: c.used, Others: c.used}
		floors := charter.Default().Floors
		for class := range charter.Class(charter.Classes) {
			d.Classes = append(d.Classes, protocol.ClassShare{Class: class, Floor: floors.Of(class)})
		}
		d.Classes[charter.Newcomer].While, d.Classes[charter.Newcomer].Got, d.Classes[charter.Newcomer].Used = c.while, c.got, c.got
		d.Classes[charter.Open].Used = c.used - c.got
		var found []string
		a := audit.New(0, func(c audit.Contradiction) { found = append(found, c.String()) })
		a.Read(protocol.EncodeAnnouncement(0, &protocol.AnnouncedPolicy{Policy: charter.Default()}))
		a.Read(protocol.EncodeAnnouncement(charter.Day, d))
		if len(found) > 1 || len(found) == 1 != c.short || c.short && !strings.Contains(found[0], audit.FaultFloor) {
			t.Errorf("%d of %d, while the fleet did %d: found %q, want a missing floor: %v", c.got, c.while, c.used, found, c.short)
		}
	}
}

// Whatever a log says, the audit comes to its end, and says the same each time.
func FuzzRead(f *testing.F) {
	for _, a := range []protocol.Announcement{
		&protocol.AnnouncedRelease{Tasks: 4096, Root: task.Digest{1}},
		&protocol.AnnouncedRelease{First: 1 << 63, Tasks: 1, Root: task.Digest{1}, LevelRoot: task.Digest{1}},
		&protocol.AnnouncedVerdict{Task: math.MaxUint64},
		&protocol.AnnouncedErratum{Now: &protocol.Outcome{Exit: 1}},
		&protocol.AnnouncedEpoch{Epoch: math.MaxUint64, Key: task.Digest{1}},
		&protocol.AnnouncedPolicy{From: math.MaxInt64, Policy: charter.Default()},
		&protocol.AnnouncedClass{Project: "p", Class: charter.Newcomer},
		&protocol.AnnouncedVouch{},
		&protocol.AnnouncedVersion{Project: "p", Program: task.Digest{1}},
		&protocol.AnnouncedAgreement{Project: "p", Programs: []task.Digest{{1}, {2}}},
		&protocol.AnnouncedRelease{Tasks: 1, Of: task.JobID{1}, Root: task.Digest{1}},
		&protocol.AnnouncedDay{Day: math.MaxUint32, Used: math.MaxUint64, Classes: []protocol.ClassShare{{Floor: 65535, While: math.MaxUint64}}},
		&protocol.AnnouncedRestore{Cluster: task.ClusterID{1}},
	} {
		f.Add(protocol.EncodeAnnouncement(5, a), protocol.EncodeAnnouncement(math.MaxInt64, a))
	}
	f.Fuzz(func(t *testing.T, one, other []byte) {
		read := func() (all string) {
			a := audit.New(0, func(c audit.Contradiction) { all += c.String() + "\n" })
			a.Gather()
			for _, text := range [][]byte{one, other, one} {
				a.Read(text)
			}
			a.End("")
			return all
		}
		if first, second := read(), read(); first != second {
			t.Errorf("it says\n%s, and then\n%s", first, second)
		}
	})
}
