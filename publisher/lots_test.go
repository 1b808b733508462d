package publisher_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/sheaves"
	"github.com/sheafgrid/sheaf/validation"
)

// evidence says how the results of a job with a bound were checked.
type evidence struct {
	sheaf *sheaves.Sheaf // nil: there is none yet
	keys  map[uint32]protocol.AnnouncedEpoch
}

// epoch is one whose lots are drawn with a key that is made of a number.
func epoch(number uint64, key byte) protocol.AnnouncedEpoch {
	k := task.Sum([]byte{key})
	return protocol.AnnouncedEpoch{Epoch: number, Hash: task.Sum(k[:]), Key: k}
}

// check has the tasks checked as a coordinator does: one in two, by a second host.
func (j *fakeJob) check(t testing.TB) {
	t.Helper()
	j.spec.Check = task.Check{Replicate: 1, Bound: task.MaxBound, MaxAttempts: 16}
	if err := j.spec.Validate(); err != nil {
		t.Fatal(err)
	}
	j.checked = &evidence{keys: map[uint32]protocol.AnnouncedEpoch{3: epoch(3, 1), 4: epoch(4, 1)}}
	s := &sheaves.Sheaf{Job: j.id, Bound: j.spec.Check.Bound, Hosts: []task.Key{{1}, {2}}}
	for i := range j.levels[0] {
		v := j.levels[0][i].view(i)
		k := sheaves.Task{Result: sheaves.Result{Exit: v.Exit, Work: v.Work, Output: v.Output}}
		k.Attempts = []sheaves.Attempt{{ID: task.AttemptID(i + 1), End: sheaves.Valid, Result: k.Result, Vote: sheaves.Vote{Epoch: 3 + uint32(i%2), Life: 1, Nonce: uint64(i)}}}
		k.Audit = sheaves.Audit{First: 1, Rate: uint32(validation.Always / 2), Need: 1}
		if v.Verdict == protocol.VerdictFailed {
			k = sheaves.Task{Fail: 1}
		}
		s.Tasks = append(s.Tasks, k)
		if k.Fail == 0 && j.drawn(s, i) {
			second := sheaves.Attempt{ID: task.AttemptID(i + 1001), Host: 1, End: sheaves.Valid, Result: k.Result, Vote: sheaves.Vote{Epoch: 4, Life: 2}}
			s.Tasks[i].Attempts = []sheaves.Attempt{second, k.Attempts[0]}
			s.Tasks[i].Audit.First, s.Tasks[i].Audit.Need = 2, 2
		}
	}
	j.checked.sheaf = s
}

// drawn reports whether the only result of a task has to be confirmed.
func (j *fakeJob) drawn(s *sheaves.Sheaf, i int) bool {
	a := &s.Tasks[i].Attempts[0]
	key := j.checked.keys[a.Vote.Epoch].Key
	lot := validation.NewLots(key[:]).Draw(&validation.Entry{
		Job: s.Job, Index: uint64(i), Attempt: a.ID, Host: s.Hosts[a.Host], Exit: a.Result.Exit, Output: a.Result.Output, Nonce: a.Vote.Nonce,
	})
	return lot.Check < validation.Rate(s.Tasks[i].Audit.Rate)
}

// find is the first task with so many attempts.
func (e *evidence) find(t *testing.T, attempts int) (int, *sheaves.Task) {
	t.Helper()
	for i := range e.sheaf.Tasks {
		if k := &e.sheaf.Tasks[i]; len(k.Attempts) == attempts {
			return i, k
		}
	}
	t.Fatalf("no task has %d attempts", attempts)
	return 0, nil
}

func (j *fakeJob) Sheaves(context.Context, task.JobID, uint8, uint64, int) (protocol.SheafPage, error) {
	p := protocol.SheafPage{Done: true}
	if j.checked.sheaf != nil {
		p.Sheaves = []protocol.SheafView{{Sheaf: task.Sum(j.checked.sheaf.Encode())}}
	}
	return p, nil
}

func (j *fakeJob) Blob(context.Context, task.Digest, int64) ([]byte, error) {
	return j.checked.sheaf.Encode(), nil
}

// Keys gives entries that stand behind their digest: a log of its own for each.
func (j *fakeJob) Keys(_ context.Context, epochs []uint32) (publisher.ProvedKeys, error) {
	keys := publisher.ProvedKeys{Log: "the log", Proofs: map[uint32][]byte{}}
	for _, n := range epochs {
		if a, ok := j.checked.keys[n]; ok {
			entry := protocol.EncodeAnnouncement(1, &a)
			digest := task.Sum(entry)
			keys.Proofs[n] = append(digest[:], entry...)
		}
	}
	return keys, nil
}

func openProof(proof []byte, logKey string) ([]byte, error) {
	size := len(task.Digest{})
	if len(proof) < size || logKey != "the log" || task.Sum(proof[size:]) != task.Digest(proof[:size]) {
		return nil, errors.New("it proves nothing")
	}
	return proof[size:], nil
}

func TestT4CheatsWithLotsAreFound(t *testing.T) {
	const tasks = 40
	for _, c := range []struct {
		name  string
		cheat func(t *testing.T, j *fakeJob)
		want  string // in a problem; "": there is none
	}{
		{"none", func(*testing.T, *fakeJob) {}, ""},
		{"a drawn result that nobody checked", func(t *testing.T, j *fakeJob) {
			_, k := j.checked.find(t, 2)
			k.Attempts, k.Audit.First, k.Audit.Need = k.Attempts[1:], 1, 1
		}, "its result was drawn for a spot check"},
		{"fewer hosts than had to agree", func(t *testing.T, j *fakeJob) {
			_, k := j.checked.find(t, 2)
			k.Audit.Need = 3
		}, "3 hosts had to agree on it, but only 2 did"},
		{"another nonce", func(t *testing.T, j *fakeJob) {
			i, k := j.checked.find(t, 1)
			for !j.drawn(j.checked.sheaf, i) {
				k.Attempts[0].Vote.Nonce++
			}
		}, "its result was drawn for a spot check"},
		{"another key", func(_ *testing.T, j *fakeJob) { j.checked.keys[3] = epoch(3, 2) }, "its result was drawn for a spot check"},
		{"a key that was not announced", func(_ *testing.T, j *fakeJob) {
			e := epoch(3, 2)
			e.Hash = j.checked.keys[3].Hash
			j.checked.keys[3] = e
		}, "keys/3.tlog-proof: the key does not match the announced hash"},
		{"the key of another epoch", func(_ *testing.T, j *fakeJob) { j.checked.keys[3] = epoch(5, 1) }, "keys/3.tlog-proof: the proof is not for the key"},
		{"a hash instead of a key", func(_ *testing.T, j *fakeJob) {
			j.checked.keys[3] = protocol.AnnouncedEpoch{Epoch: 3, Hash: j.checked.keys[3].Hash}
		}, "keys/3.tlog-proof: the proof is not for the key"},
		{"no chance", func(t *testing.T, j *fakeJob) {
			_, k := j.checked.find(t, 1)
			k.Audit.Rate = 0
		}, "probability was 0.00 %, below the minimum of 50.00 %"},
		{"no lot", func(t *testing.T, j *fakeJob) {
			_, k := j.checked.find(t, 1)
			k.Audit.First = 0
		}, "no spot-check draw was made"},
		{"a lot for another result", func(t *testing.T, j *fakeJob) {
			_, k := j.checked.find(t, 2)
			k.Attempts[1].End = sheaves.Wrong
		}, "no spot-check draw was made"},
		{"settled by nobody", func(t *testing.T, j *fakeJob) {
			_, k := j.checked.find(t, 1)
			k.Audit.Settled = true
		}, "marked as settled"},
		{"another result", func(_ *testing.T, j *fakeJob) { j.checked.sheaf.Tasks[7].Result.Exit = 9 }, "task 7: the result differs from the one in results-0.ndjson"},
	} {
		t.Run(c.name, func(t *testing.T) {
			j := newFakeJob(t, tasks, 0, task.CollectFiles)
			j.levels[0][5] = output{failed: true}
			j.check(t)
			c.cheat(t, j)
			dir := t.TempDir()
			mustFetch(t, j, dir, publisher.FetchOptions{})
			r, err := publisher.Verify(t.Context(), dir, publisher.VerifyOptions{OpenProof: openProof, LogKey: "the log\n"})
			if c.want == "" {
				if err != nil || r.Lots != tasks-1 || r.Waiting != 0 || r.Checked < tasks/4 || r.Checked > tasks*3/4 {
					t.Errorf("got %+v, %v; want all lots drawn again, and half of the results checked", r, err)
				}
				return
			}
			found := false
			for _, p := range r.Problems {
				found = found || strings.Contains(p.String(), c.want)
			}
			if !found || !errors.Is(err, publisher.ErrNotVerified) {
				t.Errorf("got %v, %v; want %q", r.Problems, err, c.want)
			}
		})
	}
}

// What is not there yet is no mistake, and comes with a later fetch.
func TestLotsWaitForTheirKeys(t *testing.T) {
	const tasks = 40
	j := newFakeJob(t, tasks, 0, task.CollectFiles)
	j.check(t)
	whole := *j.checked
	dir := t.TempDir()
	for _, step := range []struct {
		evidence evidence
		waiting  uint64
	}{
		{evidence{}, tasks},
		{evidence{sheaf: whole.sheaf}, tasks},
		{evidence{whole.sheaf, map[uint32]protocol.AnnouncedEpoch{4: epoch(4, 1)}}, tasks / 2},
		{whole, 0},
	} {
		*j.checked = step.evidence
		mustFetch(t, j, dir, publisher.FetchOptions{})
		r := mustVerify(t, dir, publisher.VerifyOptions{OpenProof: openProof})
		if r.Waiting != step.waiting || r.Lots != tasks-step.waiting {
			t.Errorf("%d lots wait, and %d were drawn again; want %d and %d", r.Waiting, r.Lots, step.waiting, tasks-step.waiting)
		}
	}
	if _, err := publisher.Verify(t.Context(), dir, publisher.VerifyOptions{OpenProof: openProof, LogKey: "another log"}); !errors.Is(err, publisher.ErrNotVerified) {
		t.Errorf("with the keys of another log: %v", err)
	}
	j.checked.sheaf.Tasks[0].Audit.Need++ // a sheaf that is named by its digest cannot change
	mustFetch(t, j, dir, publisher.FetchOptions{})
	if _, err := publisher.Verify(t.Context(), dir, publisher.VerifyOptions{OpenProof: openProof}); !errors.Is(err, publisher.ErrNotVerified) {
		t.Errorf("with two sheaves of the same tasks: %v", err)
	}
}

// A coordinator's sheaf is looked at before it is kept.
func TestFetchRefusesOtherSheaves(t *testing.T) {
	for name, lie := range map[string]func(*sheaves.Sheaf){
		"another job":     func(s *sheaves.Sheaf) { s.Job[0] ^= 1 },
		"another level":   func(s *sheaves.Sheaf) { s.Level = 1 },
		"another bound":   func(s *sheaves.Sheaf) { s.Bound-- },
		"other tasks":     func(s *sheaves.Sheaf) { s.First = sheaves.MaxTasks },
		"a task too few":  func(s *sheaves.Sheaf) { s.Tasks = s.Tasks[1:] },
		"no sheaf at all": func(s *sheaves.Sheaf) { s.Hosts = nil },
	} {
		j := newFakeJob(t, 3, 0, task.CollectFiles)
		j.check(t)
		lie(j.checked.sheaf)
		if _, err := fetch(j, t.TempDir(), publisher.FetchOptions{}); !errors.Is(err, publisher.ErrAnswer) {
			t.Errorf("%s: got %v, want ErrAnswer", name, err)
		}
	}
}
