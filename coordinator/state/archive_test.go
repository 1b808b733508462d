package state_test

import (
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/lab/slow"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// archive archives the next batch, and checks that this changes no total. It also sends a wrong and a repeated command.
func (w *world) archive() state.Batch {
	w.t.Helper()
	b := w.s.Archive.Batch(w.s.Archive.Backlog())
	if len(b.Records) == 0 {
		return b
	}
	programs := func() (all []task.Digest) {
		w.s.ProgramDigests(func(d task.Digest) { all = append(all, d) })
		return all
	}
	totals, listed, kept, forgotten := w.s.Archive.Totals(), w.s.Archive.Listed(), programs(), w.s.ForgottenJobs()
	digest, frozen := w.s.Digest(), w.s.Freeze()
	defer frozen.Release()
	c := &state.ArchiveJobs{Holdings: b.Holdings, Pages: []state.ArchivePage{{Digest: task.Digest{1}, Records: uint16(len(b.Records))}}}
	twice := &state.ArchiveJobs{Holdings: slices.Repeat(b.Holdings, 2), Pages: slices.Repeat(c.Pages, 2)}
	w.apply(&state.ArchiveJobs{Holdings: b.Holdings}, twice, c, c)
	if totals != w.s.Archive.Totals() || !maps.Equal(listed, w.s.Archive.Listed()) || !slices.Equal(kept, programs()) || forgotten != w.s.ForgottenJobs() {
		w.t.Fatal("archiving changed a total, or the programs that are kept")
	}
	if frozen.Digest() != digest {
		w.t.Fatal("archiving changed a frozen copy")
	}
	for _, id := range b.Records {
		if _, ok := w.s.Archive.Find(id); !ok {
			w.t.Fatalf("job %s was not archived", id)
		}
	}
	return b
}

// answers sends every request that can name a forgotten job.
func (w *world) answers(id task.JobID) (all []state.Answer) {
	after := task.Chain{Steps: []task.Step{{Name: "next", Job: *spec(1, 1), After: []task.Link{{Name: "old", Job: id}}}}}
	for _, sender := range []task.Key{publisher, operator} {
		for _, r := range w.apply(
			&state.Forget{Request: w.request(sender), Job: id},
			&state.CancelJob{Request: w.request(sender), Job: id},
			&state.CancelJob{Request: w.request(sender), Job: id, Reason: "spam"},
			w.notice(sender, 0, id),
			&state.Attend{Request: w.request(sender), Attend: protocol.Attend{Scope: protocol.Scope{Job: id}}},
			&state.SubmitChain{Request: w.request(sender), Project: "science", Chain: protocol.EncodeChain(&after)},
		) {
			all = append(all, r.Answer)
		}
	}
	return all
}

// lateCommands sends what a slow leader could still propose about an archived job.
func (w *world) lateCommands(n task.JobNumber, stage task.StageID) {
	before := w.s.Digest()
	w.apply(&state.Seal{Stage: stage}, &state.Release{Stage: stage}, &state.Overflow{Stage: stage}, &state.OpenStage{Job: n},
		&state.Revise{Stage: stage, Again: true}, &state.Conclude{Job: n}, &state.Review{Stage: stage}, &state.Redraw{Stage: stage},
		&state.Raise{Stage: stage}, &state.StopWaiting{Stage: stage}, &state.Reuse{Stage: stage, Next: 1})
	if w.s.Digest() != before || !reflect.ValueOf(*w.s.Stage(stage)).IsZero() {
		w.t.Fatal("a command about an archived job changed the state")
	}
	pack, _ := w.s.Work.PackOf(stage, 0)
	if !pack.IsZero() || w.s.Released(stage) != 0 || w.s.TaskReleased(stage, 0) || !w.s.Forgotten(n) || !w.s.Work.OutputGroupGone(state.OutputGroup(stage, 0)) {
		w.t.Fatal("an archived job does not look empty")
	}
}

// Jobs of every kind are archived while others run. Requests about them get the same answers afterwards.
func TestArchivingUnderChaos(t *testing.T) {
	slow.Test(t)
	kinds := map[state.StubKind]int{}
	for seed := range uint64(3) {
		t.Log("seed", seed)
		var c *chaos
		var step func()
		if seed == 0 {
			crew := newCrew(t, seed)
			c, step = &chaos{world: crew.world, rnd: rand.New(rand.NewPCG(seed, 5))}, crew.step
		} else {
			c = newChaos(t, seed)
			step = c.step
		}
		for range 150 {
			step()
		}
		var restored *state.State
		from := 0
		for n := range 400 {
			if n%15 == 0 && seed > 0 {
				c.submitChain()
			}
			if n == 250 {
				restored, from = c.copied(), len(c.log)
			}
			if n%100 == 99 {
				c.now += charter.Day
				c.apply()
			}
			step()
			c.moveChains()
			c.forgetSome()
			if n%10 == 0 {
				c.refereeAtRandom(c.rnd)
				c.archiveAndCompare(kinds)
			}
		}
		applyAll(t, restored, c.log[from:])
		if restored.Digest() != c.copied().Digest() {
			t.Fatal("R3: the restored replica has another digest")
		}
	}
	if len(kinds) < 4 {
		t.Errorf("archived by kind: %v; too few to show anything", kinds)
	}
}

func (w *world) archiveAndCompare(kinds map[state.StubKind]int) {
	before, stages := map[task.JobID][]state.Answer{}, map[task.JobNumber]task.StageID{}
	for _, id := range w.s.Archive.Batch(w.s.Archive.Backlog()).Records {
		before[id] = w.answers(id)
		if n, ok := w.s.JobByID(id); ok {
			stages[n] = w.s.CurrentStage(n)
		}
	}
	for _, id := range w.archive().Records {
		stub, _ := w.s.Archive.Find(id)
		kinds[stub.Kind]++
		if after := w.answers(id); !reflect.DeepEqual(before[id], after) {
			w.t.Fatalf("the answers about %+v changed from %+v to %+v", stub, before[id], after)
		}
		if n := w.s.Archive.Number(id); n != 0 {
			w.lateCommands(n, stages[n])
		}
	}
}

// An erratum in a kept job must still reach the chains that read it through a forgotten chain.
func TestAChainBetweenKeptJobsIsNotArchived(t *testing.T) {
	w := newWorld(t)
	ids := []task.JobID{w.ended(0)}
	for i := range 2 {
		chain := task.Chain{Steps: []task.Step{{Name: "next", Job: *spec(1, 1), After: []task.Link{{Name: "old", Job: ids[i]}}}}}
		ids = append(ids, w.must(&state.SubmitChain{Request: w.request(publisher), Project: "science", Chain: protocol.EncodeChain(&chain)}).Job)
		w.must(&state.CancelJob{Request: w.request(publisher), Job: ids[i+1]})
	}
	w.must(&state.Forget{Request: w.request(publisher), Job: ids[1]})
	if b := w.archive(); len(b.Records) != 0 {
		t.Fatal("the chain in the middle was archived")
	}
	w.must(&state.Forget{Request: w.request(publisher), Job: ids[0]})
	if got := append(w.archive().Records, w.archive().Records...); !slices.Equal(got, ids[:2]) {
		t.Errorf("archived %v, want %v", got, ids[:2])
	}
	w.copied()
}

func TestChainsThatShareRoundsAreArchived(t *testing.T) {
	for _, together := range []bool{true, false} {
		w := newWorld(t)
		w.must(&state.Enrol{Request: w.request(key(77)), Account: key(177)})
		chain := protocol.EncodeChain(&task.Chain{Steps: []task.Step{{Name: "train", Job: *spec(1, 1), Rounds: 2}}})
		var ids [2]task.JobID
		for i := range ids {
			ids[i] = w.must(&state.SubmitChain{Request: w.request(publisher), Project: "science", Chain: chain}).Job
		}
		// Each chain computes one round, and reuses the other chain's.
		for i, step := range []state.StepNumber{0, 1, 1, 0} {
			round := uint32(1 + i/2)
			w.apply(&state.BeginRound{Step: step, Round: round, Errata: 1, Results: []task.Input{{Path: "results/x", Blob: task.Digest{byte(round)}}}})
			if i%2 == 0 {
				stage := w.s.CurrentStage(w.s.Jobs())
				given := w.must(&state.Exchange{Request: w.request(key(77)), Assign: []state.Assignment{{Stage: stage}}})
				w.must(&state.Exchange{Request: w.request(key(77)), Reports: []state.Report{{Attempt: given.Attempts[0], Output: task.Digest{1}, Work: 1e6}}})
				w.apply(&state.Release{Stage: stage})
				w.apply(w.sealing(stage, 0))
			}
			w.apply(&state.EndRound{Step: step, Round: round, Errata: 1})
		}
		if w.s.Chains.At(0).Reused != 1 || w.s.Chains.At(1).Reused != 1 {
			t.Fatal("the chains did not reuse each other's rounds")
		}
		w.must(&state.Forget{Request: w.request(publisher), Job: ids[0]})
		if !together {
			if got := w.archive().Records; !slices.Equal(got, ids[:1]) {
				t.Fatalf("archived %v, want only the first chain", got)
			}
			w.s = w.copied()
			if place := w.s.Chains.PlaceOf(1); place == nil || place.Chain != ids[1] || w.s.Forgotten(1) {
				t.Fatalf("the kept chain did not inherit the first round, which is at %v", place)
			}
		}
		w.must(&state.Forget{Request: w.request(publisher), Job: ids[1]})
		w.archive()
		if left := w.copied().Archive.Backlog(); len(left) > 0 {
			t.Errorf("%v stayed in memory", left)
		}
	}
}

func TestASweepIncludesItsArchivedJobs(t *testing.T) {
	w := newWorld(t)
	more := spec(1, 1)
	more.Continues = w.ended(0)
	w.ended(0)
	for range 3 {
		id := w.must(&state.SubmitJob{Request: w.request(publisher), Project: "science", Spec: protocol.EncodeSpec(more)}).Job
		w.must(&state.CancelJob{Request: w.request(publisher), Job: id})
	}
	for _, n := range []task.JobNumber{5, 1, 3, 4} {
		w.must(&state.Forget{Request: w.request(publisher), Job: w.s.Archive.Job(n).ID})
		w.archive()
		if got := w.copied().Archive.Sweep(more.Continues); !slices.Equal(got, []task.JobNumber{1, 3, 4, 5}) {
			t.Errorf("after job %d was archived, the sweep is %v", n, got)
		}
	}
}

func TestEndedBatchHostsAreFolded(t *testing.T) {
	const first, second, banned, unsealed, recent = 11, 12, 13, 14, 15 // of the same account as host 10
	j := newSampledJob(t, 2)
	other := j.sampledJob("science", publisher, 2)
	enrol := func(n byte, account task.Key) *state.Enrol {
		return &state.Enrol{Request: j.request(key(n)), Account: account, HostName: "node", Facts: protocol.HostFacts{OS: "linux", Arch: "amd64", Batch: true}}
	}
	end := func(n byte) { j.must(&state.Exchange{Request: j.request(key(n)), Closing: true}) }
	replayed := enrol(second, key(101))
	for n := byte(first); n <= recent; n++ {
		j.must(enrol(n, key(101)))
	}
	j.compute(0, right, first, 20)
	j.compute(1, wrong, second, 30)
	other.compute(0, right, unsealed)
	j.lead()
	j.apply(j.sealing(j.stage, 0))
	for n := byte(first); n < recent; n++ {
		end(n)
	}
	j.must(&state.SetBan{Request: j.request(operator), Ban: protocol.Ban{Key: key(banned), For: 30 * charter.Day, Reason: "spam"}})
	j.now += 8 * charter.Day
	end(recent)

	account, _ := j.s.AccountByKey(key(101))
	given, _ := j.s.Registry.ContributionOf(account)
	counts := j.s.Registry.HostCounts()
	j.apply(&state.ForgetSessions{}, &state.FoldHosts{}, &state.FoldHosts{})
	j.s = j.copied()
	for n := byte(first); n <= recent; n++ {
		if _, _, there := j.s.HostByKey(key(n)); there != (n > second) {
			t.Errorf("host %d has its own record: %v", n, there)
		}
	}
	if now, _ := j.s.Registry.ContributionOf(account); now != given || given.Valid != 2 || counts != j.s.Registry.HostCounts() {
		t.Errorf("the account had given %+v, and now %+v; the fleet was %+v, and is %+v", given, now, counts, j.s.Registry.HostCounts())
	}

	if j.apply(&state.SetSite{Request: j.request(operator), Account: key(first), Name: "lab"})[0].Answer.Error == nil {
		t.Error("a folded host's key became a trusted site")
	}
	j.refusedAs(protocol.CodeNotFound, &state.SetBan{Request: j.request(operator), Ban: protocol.Ban{Key: key(first), For: charter.Day, Reason: "spam"}})
	j.refusedAs(protocol.CodeSession, replayed)
	j.refusedAs(protocol.CodeUnknownKey, &state.Exchange{Request: j.request(key(first))})
	if j.apply(enrol(second, key(102)))[0].Answer.Error == nil {
		t.Error("a folded host moved to another account")
	}
	j.must(&state.Rule{Request: j.request(publisher), Rule: protocol.Rule{Job: j.id, Arch: "amd64"}, Final: []state.FinalResult{{Index: 1, Hosts: []task.Key{key(second)}}}})
	j.must(enrol(second, key(101)))
	if !j.convicted(10) || !j.convicted(second) {
		t.Error("the ruling on a folded host's result did not convict its account")
	}
	end(second)
	j.now += 8 * charter.Day
	j.apply(&state.FoldHosts{})
	if _, h, _ := j.copied().Registry.Author(key(second)); !h.Folded || h.Wrong != 1 || h.Earned != given.Credit {
		t.Errorf("after a second fold, the record is %+v", h)
	}
}
