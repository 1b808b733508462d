package publisher_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

// fakeChain is three rounds in memory, and a coordinator that tells them.
type fakeChain struct {
	*fakeJob // the round that was asked for last: a fetch takes one after another
	chain    task.Chain
	rounds   []*fakeJob
}

func newFakeChain(t *testing.T) *fakeChain {
	c := &fakeChain{}
	for i := range 3 {
		j := newFakeJob(t, 4, 4, task.CollectFiles)
		j.id, j.levels[1][0].files["stdout"] = task.JobID{byte(i + 1)}, strings.Repeat("1", i+1)
		c.rounds = append(c.rounds, j)
	}
	c.chain = task.Chain{Name: "train", Steps: []task.Step{{Name: "train", Job: c.rounds[0].spec, Rounds: 3}}}
	c.reads(1, nil)
	c.reads(2, &c.rounds[0].levels[1][0])
	c.reads(3, &c.rounds[1].levels[1][0])
	return c
}

// reads makes a round the job that goes on from an output.
func (c *fakeChain) reads(round uint32, previous *output) {
	result := task.JobResult{Tasks: 1}
	if previous != nil {
		result.Outputs = []task.ReduceInput{{Outputs: previous.list()}}
	}
	c.rounds[round-1].spec = *c.chain.Steps[0].Round(round, result.ResultFiles(task.PreviousRound))
}

func (c *fakeChain) Job(ctx context.Context, id task.JobID) (protocol.JobView, error) {
	c.fakeJob = c.rounds[id[0]-1]
	return c.fakeJob.Job(ctx, id)
}

func (c *fakeChain) fetch(t *testing.T, dir string) {
	t.Helper()
	c.fetchWith(t, dir, publisher.FetchOptions{})
}

func (c *fakeChain) fetchWith(t *testing.T, dir string, options publisher.FetchOptions) {
	t.Helper()
	if _, err := publisher.FetchChain(t.Context(), c, c.chainView(), &c.chain, dir, options); err != nil {
		t.Fatal(err)
	}
}

func (c *fakeChain) chainView() *protocol.JobView {
	step := protocol.StepView{Name: "train"}
	for _, j := range c.rounds {
		step.Rounds = append(step.Rounds, protocol.RoundView{Job: j.id})
	}
	salt := task.JobID{9}
	return &protocol.JobView{
		Job: task.JobIDOf(salt, protocol.EncodeChain(&c.chain)), Salt: salt[:], Project: "examples", State: "done",
		Chain: &protocol.ChainView{Steps: []protocol.StepView{step}},
	}
}

// Each job of these chains is right by itself.
func TestVerifyFollowsAChain(t *testing.T) {
	for name, x := range map[string]struct {
		change func(*fakeChain)
		marked int
		wrong  string
	}{
		"as it is":             {change: func(*fakeChain) {}},
		"corrected after use":  {change: func(c *fakeChain) { c.rounds[0].correct(t, 1, 0, 1) }, marked: 2},
		"corrected before use": {change: func(c *fakeChain) { c.rounds[0].correct(t, 1, 0, 1); c.reads(2, &c.rounds[0].exam.levels[0][1]) }},
		"another input":        {change: func(c *fakeChain) { c.reads(3, &c.rounds[0].levels[1][0]) }, wrong: "00003/spec.bin: the job does not match the chain's specification"},
		"another seed":         {change: func(c *fakeChain) { c.rounds[1].spec.Seed++ }, wrong: "00002/spec.bin: the job does not match the chain's specification"},
		"a round is missing":   {change: func(c *fakeChain) { c.rounds = c.rounds[:2] }, wrong: "has not finished"},
		"never enough":         {change: func(c *fakeChain) { c.chain.Steps[0].UntilEnough = true }, wrong: "has not finished"},
		"more than enough": {change: func(c *fakeChain) {
			c.rounds[1].levels[1][0].files["out/enough"] = ""
			c.reads(3, &c.rounds[1].levels[1][0])
		}, wrong: "already ended the step"},
	} {
		c, dir := newFakeChain(t), t.TempDir()
		x.change(c)
		c.fetch(t, dir)
		r, err := publisher.VerifyChain(t.Context(), dir, publisher.VerifyOptions{})
		switch {
		case x.wrong == "" && (err != nil || r.Marked != x.marked):
			t.Errorf("%s: got %v and %d marked jobs, want %d", name, err, r.Marked, x.marked)
		case x.wrong != "" && (!errors.Is(err, publisher.ErrNotVerified) || !strings.Contains(err.Error(), x.wrong)):
			t.Errorf("%s: got %v, want %q", name, err, x.wrong)
		}
	}
}

func TestALaterFetchCorrectsTheLastResult(t *testing.T) {
	c, dir := newFakeChain(t), t.TempDir()
	c.fetch(t, dir)
	if err := os.WriteFile(filepath.Join(dir, "result", "notes.txt"), []byte("mine"), 0o644); err != nil {
		t.Fatal(err)
	}
	c.rounds[2].correct(t, 1, 0, 1)
	c.fetch(t, dir)
	if files := tree(t, dir); files["result/stdout"] != "level 0 task 1\n" || files["result/notes.txt"] != "mine" {
		t.Errorf("got %q and %q, want the right result, and the notes as they were", files["result/stdout"], files["result/notes.txt"])
	}
}

func TestErrataRefuteAChainsFolder(t *testing.T) {
	c, dir := newFakeChain(t), t.TempDir()
	for _, corrected := range []bool{false, true} {
		if corrected {
			c.rounds[0].correct(t, 1, 0, 1)
		}
		c.fetch(t, dir)
		f, err := publisher.ReadChainFolder(dir)
		if err != nil {
			t.Fatal(err)
		}
		if known := f.Known(); known.Is(protocol.SampleRefuted) != corrected {
			t.Errorf("the results are %s, want refuted: %v", known, corrected)
		}
	}
}
