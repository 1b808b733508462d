package lineage

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

// listed is a cluster whose jobs are given.
type listed struct {
	views map[task.JobID]protocol.JobView
	specs map[task.JobID][]byte
}

func (c listed) Job(_ context.Context, id task.JobID) (protocol.JobView, error) {
	v, ok := c.views[id]
	if !ok {
		return v, protocol.Refuse(protocol.CodeNotFound, "no such job")
	}
	return v, nil
}

func (c listed) Spec(_ context.Context, v protocol.JobView) ([]byte, error) {
	return c.specs[v.Job], nil
}

func (listed) Page(context.Context, *task.JobSpec, task.Digest) ([]byte, error) { return nil, nil }

func (listed) Errata(context.Context, task.JobID) ([]protocol.ErratumView, error) { return nil, nil }

func sampled(tasks, sample, wrong uint64) *protocol.Statement {
	s := &protocol.Statement{Tasks: tasks, Sample: sample, WrongAtMost: wrong}
	s.Grade()
	return s
}

var source, study, first, second, aside = task.JobID{1}, task.JobID{2}, task.JobID{3}, task.JobID{4}, task.JobID{5}

// newCluster has a chain whose first step reads an earlier job. Its second step reads the first, and a third reads neither.
func newCluster(ofSource *protocol.Statement) listed {
	spec := task.JobSpec{
		Name: "step", Program: task.Digest{1}, Meter: wasm.BaseMeter,
		Split:  task.Split{Kind: task.SplitRange, Range: task.Range{To: 100, Step: 1}},
		Check:  task.Check{Replicate: 1, MaxAttempts: 20},
		Limits: task.Limits{Work: 1e9, Memory: 16 << 20, Output: 1 << 20, Wall: 60_000, Deadline: 60_000},
	}
	steps := &task.Chain{Name: "chain", Steps: []task.Step{
		{Name: "first", Job: spec, After: []task.Link{{Name: "source", Job: source}}},
		{Name: "aside", Job: spec},
		{Name: "second", Job: spec, After: []task.Link{{Name: "first"}}},
	}}
	c := listed{map[task.JobID]protocol.JobView{}, map[task.JobID][]byte{source: protocol.EncodeSpec(&spec), study: protocol.EncodeChain(steps)}}
	view := &protocol.ChainView{}
	for k, id := range []task.JobID{first, aside, second} {
		view.Steps = append(view.Steps, protocol.StepView{Rounds: []protocol.RoundView{{Job: id, Sample: sampled(100, 50, 4)}}})
		c.views[id] = protocol.JobView{Job: id, PartOf: &protocol.ChainPlace{Chain: study, Step: steps.Steps[k].Name}}
	}
	c.views[study] = protocol.JobView{Job: study, State: "done", Chain: view}
	c.views[source] = protocol.JobView{Job: source, Sample: ofSource}
	return c
}

func TestAStatementCoversWhatTheResultsWereComputedFrom(t *testing.T) {
	c := newCluster(sampled(100, 50, 4))
	for id, want := range map[task.JobID][]task.JobID{study: {source, first, aside, second}, second: {source, first, second}, aside: {aside}} {
		var judged []task.JobID
		s, err := State(t.Context(), c, func(_ context.Context, j *Job) (protocol.Statement, error) {
			judged = append(judged, j.ID)
			return j.Reported, nil
		}, c.views[id])
		if err != nil || !slices.Equal(judged, want) || s.Tasks != uint64(100*len(want)) || !s.Is(protocol.SampleCertified) {
			t.Errorf("job %s: judged %v, want %v; got %+v, %v", id, judged, want, s, err)
		}
	}
}

func TestASourceCanSpoilTheResults(t *testing.T) {
	for want, ofSource := range map[string]*protocol.Statement{
		protocol.SampleUncertified: nil,
		protocol.SampleRefuted:     {State: protocol.SampleRefuted},
		protocol.SampleSpotChecked: sampled(100, 3, 65),
	} {
		c := newCluster(ofSource)
		s, err := State(t.Context(), c, AsReported, c.views[second])
		if err != nil || s.State != want || !s.Checked() && !strings.Contains(s.Why, source.String()) {
			t.Errorf("got %q, %v; want the state %s", s, err, want)
		}
	}
}

func TestASourceThatIsGoneIsUnchecked(t *testing.T) {
	c := newCluster(nil)
	delete(c.views, source)
	if s, err := State(t.Context(), c, AsReported, c.views[study]); err != nil || !s.Is(protocol.SampleUncertified) {
		t.Errorf("got %q, %v", s, err)
	}
}

func TestErrataRefuteTheJobsThatReadTheOriginals(t *testing.T) {
	corrected := sampled(100, 50, 4)
	corrected.Errata = true
	c := newCluster(corrected)
	c.views[study].Chain.Steps[0].Rounds[0].Marked = true
	for id, want := range map[task.JobID]string{source: protocol.SampleCertified, aside: protocol.SampleCertified, second: protocol.SampleRefuted} {
		if s, err := State(t.Context(), c, AsReported, c.views[id]); err != nil || s.State != want {
			t.Errorf("job %s: got %q, %v; want the state %s", id, s, err, want)
		}
	}
}

func TestAJobMustBeWhereItSaysInItsChain(t *testing.T) {
	c := newCluster(nil)
	v := c.views[second]
	v.PartOf = c.views[aside].PartOf
	if _, err := State(t.Context(), c, AsReported, v); !errors.Is(err, publisher.ErrAnswer) {
		t.Errorf("got %v", err)
	}
}

func TestALargeSourceDoesNotCertifyASmallResult(t *testing.T) {
	c := newCluster(sampled(100_000, 3000, 105))
	c.views[study].Chain.Steps[2].Rounds[0].Sample = sampled(100, 3, 65)
	if s, err := State(t.Context(), c, AsReported, c.views[second]); err != nil || !s.Is(protocol.SampleSpotChecked) {
		t.Errorf("got %q, %v", s, err)
	}
}

func TestNorDoesItCertifyAStream(t *testing.T) {
	var total Total
	read := *sampled(10_000, 300, 105)
	read.Derived = true
	total.Add(read)
	for range 40 {
		total.Add(protocol.Statement{State: protocol.SampleSpotChecked, Tasks: 1, Rate: 0.03})
	}
	if s := total.SoFar(0); !s.Is(protocol.SampleSpotChecked) {
		t.Errorf("got %q", s)
	}
}

func TestTheClustersStatementIsValidated(t *testing.T) {
	for _, told := range []protocol.Statement{
		{State: "invented", Tasks: 10},
		{State: protocol.SampleLocal, Tasks: 10},
		{State: protocol.SampleCertified, Tasks: 10, Sample: 1, WrongAtMost: 1 << 62},
		{State: protocol.SampleCertified, Tasks: 10, Sample: 11},
	} {
		if got := Reported(&told, false); !got.Is(protocol.SampleUncertified) {
			t.Errorf("%+v is taken as %+v", told, got)
		}
	}
}

func TestAChainThatReadsItsOwnJobEnds(t *testing.T) {
	c := newCluster(nil)
	c.views[source] = protocol.JobView{Job: source, PartOf: c.views[first].PartOf}
	if _, err := State(t.Context(), c, AsReported, c.views[second]); !errors.Is(err, publisher.ErrAnswer) {
		t.Errorf("got %v", err)
	}
}
