package state_test

import (
	"slices"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// begun is how many entries a log begins with: the policy, the first keys for lots, and the
// program that the world has.
const begun = 4

// smallJobs has a host compute so many jobs of one task each, in a few entries of
// the Raft log, and seals them: each leaves three entries in
// the public log: its agreement, its release, its bill.
func (w *world) smallJobs(n int) {
	w.t.Helper()
	host := w.host(90)
	first := w.s.Jobs() + 1
	var submit, release, seal []state.Command
	for range n {
		submit = append(submit, &state.SubmitJob{Request: w.request(publisher), Project: "science", Spec: protocol.EncodeSpec(spec(1, 1))})
	}
	w.apply(submit...)
	x := &state.Exchange{Request: w.request(host)}
	for j := first; j <= w.s.Jobs(); j++ {
		x.Assign = append(x.Assign, state.Assignment{Stage: w.s.CurrentStage(j)})
		release = append(release, &state.Release{Stage: w.s.CurrentStage(j)})
	}
	back := &state.Exchange{Request: w.request(host)}
	for _, id := range w.must(x).Attempts {
		back.Reports = append(back.Reports, result(id, 1))
	}
	w.must(back)
	w.apply(release...)
	for _, a := range x.Assign {
		seal = append(seal, w.sealing(a.Stage, 0))
	}
	w.apply(seal...)
}

// bundleAll puts full bundles of the public log away, as the leader does, after
// commands that must change nothing.
func (w *world) bundleAll() (bundles int) {
	w.t.Helper()
	for {
		number, body, ok := w.s.Log.FullBundle()
		before, _ := w.s.Log.Tree()
		w.apply(&state.Bundle{Number: number, Digest: task.Digest{1}}, &state.Bundle{Number: number + 1, Digest: task.Sum(body)})
		if !ok {
			return bundles
		}
		w.apply(&state.Bundle{Number: number, Digest: task.Sum(body)})
		if after, _ := w.s.Log.Tree(); after != before || w.s.Log.Bundles(0, 0, nil) != number+1 {
			w.t.Fatalf("the log had %d entries and has %d, with %d bundles; want %d", before, after, w.s.Log.Bundles(0, 0, nil), number+1)
		}
		bundles++
	}
}

// announced are the entries of the public log that are in no bundle.
func announced(t testing.TB, s *state.State) (all []protocol.Announcement) {
	size, _ := s.Log.Tree()
	s.Log.Entries(0, size, func(text []byte) {
		e, err := protocol.DecodeLogEntry(text)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, e.What)
	})
	return all
}

func TestReleasesAreAnnounced(t *testing.T) {
	w := newWorld(t)
	host := w.host(10)
	job, _ := w.s.Job(w.submit(spec(3, 1)))
	ids := w.give(host, 1, 0, 1, 2)
	w.report(host, result(ids[0], 1), result(ids[1], 1))
	w.lead()
	w.apply(&state.Overflow{Stage: 1})
	late := task.Prune(3, []uint16{2}, func(i uint64) []byte { return task.Leaf(i, 0, task.Digest{1, 1}) })
	w.report(host, state.Report{Attempt: ids[2], Exit: 2, Output: task.Digest{1, 1}, Work: 1})
	w.lead()

	all := announced(t, w.s)[begun:]
	if len(all) != 4 {
		t.Fatalf("%d entries, want the agreement, one for the tasks that were done, one for all, and the bill", len(all))
	}
	all = all[1:]
	want := protocol.AnnouncedRelease{Job: job.ID, Tasks: 2, Late: 1, Others: task.Sum(late[0][:])}
	if got := all[0].(*protocol.AnnouncedRelease); len(late) != 1 || *got != want {
		t.Errorf("announced %+v, want %+v", got, want)
	}
	root := w.s.Stage(1).Root
	want = protocol.AnnouncedRelease{Job: job.ID, Tasks: 3, Errors: 1, Root: root, LevelRoot: root}
	if got := all[1].(*protocol.AnnouncedRelease); *got != want {
		t.Errorf("announced %+v, want %+v", got, want)
	}
}

// Whatever runs on volunteers' machines was announced before, once.
func TestVersionsAreAnnounced(t *testing.T) {
	w := newWorld(t)
	native := &state.Publish{Request: w.request(publisher), Project: "science", App: "app", Program: task.Digest{7}, Meter: task.MeterLinuxARM64, Size: 5000}
	w.must(native)
	again := *native
	again.Request = w.request(publisher)
	w.must(&again)
	got := of[*protocol.AnnouncedVersion](w)
	want := protocol.AnnouncedVersion{Project: "science", App: "app", Program: task.Digest{7}, Size: 5000, Meter: task.MeterLinuxARM64, Native: "linux/arm64"}
	if len(got) != 2 || *got[1] != want || got[0].Native != "" {
		t.Errorf("announced %+v, want the one of the world, and %+v", got, want)
	}
}

// Entries leave the state by the bundle. The tree over them goes on, also in a
// replica that never saw them.
func TestFullBundlesLeaveTheState(t *testing.T) {
	w := newWorld(t)
	var tree task.Tree
	w.s.Log.Entries(0, begun, tree.Add)
	for _, jobs := range []int{(255 - begun) / 3, 1, 171, 1, 10} {
		before, _ := w.s.Log.Tree()
		w.smallJobs(jobs)
		size, root := w.s.Log.Tree()
		w.s.Log.Entries(before, size, tree.Add)
		if size != before+3*uint64(jobs) || root != tree.Root() {
			t.Fatalf("after %d jobs more the log has %d entries and root %s, want %d and %s", jobs, size, root.Short(), before+3*uint64(jobs), tree.Root().Short())
		}
		if got, want := w.bundleAll(), int(size/256-before/256); got != want {
			t.Errorf("%d bundles left, want %d", got, want)
		}
		if got, want := len(announced(t, w.s)), int(size%256); got != want {
			t.Errorf("%d entries are left, want %d", got, want)
		}
		w.s = w.copied()
	}
	var digests []task.Digest
	w.s.Log.Bundles(0, 9, func(b *state.Bundled) { digests = append(digests, b.Digest) })
	slices.SortFunc(digests, func(a, b task.Digest) int { return slices.Compare(a[:], b[:]) })
	if len(slices.Compact(digests)) != 3 {
		t.Errorf("804 entries are in the bundles %v, want 3", digests)
	}
}

// Whoever watches the log sees that it was cut when the cluster was lost.
func TestRestoredClusterSaysSo(t *testing.T) {
	w := newWorld(t)
	if err := w.s.Renew(state.Renewal{Secret: make([]byte, 32)}); err != nil {
		t.Fatal(err)
	}
	all := announced(t, w.s)[begun:]
	if got, ok := all[0].(*protocol.AnnouncedRestore); !ok || *got != (protocol.AnnouncedRestore{Cluster: task.ClusterID{1}}) {
		t.Errorf("announced %+v", all[0])
	}
}
