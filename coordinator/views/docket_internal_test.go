package views

import (
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/lab/fakenode"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// computedJob returns the ID of a job of ten tasks, all of which have their results.
func computedJob(t *testing.T, l *fakenode.Leader) task.JobID {
	l.Apply(t, &state.SubmitJob{Request: l.Request(l.State.Cluster().Operator), Project: "science", Spec: protocol.EncodeSpec(&task.JobSpec{
		Program: task.Sum(nil), Meter: 1, Args: []string{"{from}"},
		Split:  task.Split{Kind: task.SplitRange, Range: task.Range{To: 10, Step: 1}},
		Check:  task.Check{Replicate: 2, MaxAttempts: 8},
		Limits: task.Limits{Work: 1e9, Memory: 1 << 30, Output: 1 << 10, Wall: 60_000, Deadline: 3_600_000},
	})})
	for i := range uint64(10) {
		for _, host := range []task.Key{fakenode.Key(0), fakenode.Key(2)} {
			take := &state.Exchange{Request: l.Request(host), Assign: []state.Assignment{{Stage: 1, Index: i}}}
			given := l.State.Apply(1, []state.Command{take})[0].Answer.Attempts
			l.Apply(t, &state.Exchange{Request: l.Request(host), Reports: []state.Report{{Attempt: given[0], Output: task.Digest{1}}}})
		}
	}
	j, _ := l.State.Job(1)
	return j.ID
}

func TestAWeakSampleIsNoCertificate(t *testing.T) {
	s, l := leading(t, 2, 0)
	id := computedJob(t, l)
	for _, step := range []struct {
		sample protocol.Certificate
		want   protocol.Statement
	}{
		{protocol.Certificate{Sample: 1}, protocol.Statement{State: protocol.SampleSpotChecked, Tasks: 10, Sample: 1, WrongAtMost: 9}},
		{
			protocol.Certificate{Sample: 300, Units: 10_000},
			protocol.Statement{State: protocol.SampleCertified, Tasks: 10, Units: 10_000, Unit: "request", Sample: 300, WrongAtMost: 105},
		},
	} {
		l.Apply(t, &state.EndSample{Request: l.Request(l.State.Cluster().Operator), Sample: protocol.EndSample{Job: id, Certificate: step.sample}})
		if job, err := s.Status(id.String(), task.Key{}); err != nil || *job.Sample != step.want {
			t.Errorf("got %#v, %v; want %#v", job.Sample, err, step.want)
		}
	}
}

func TestAnArchivedSampleIsGradedAgain(t *testing.T) {
	s, _ := leading(t, 0, 0)
	for stored, want := range map[string]string{
		`{"sample":{"state":"certified","tasks":100,"sample":1,"wrong_at_most":95}}`:  protocol.SampleSpotChecked,
		`{"sample":{"state":"certified","tasks":100,"sample":20,"wrong_at_most":13}}`: protocol.SampleCertified,
		`{"sample":{"state":"refuted","tasks":100,"wrong_at_most":100}}`:              protocol.SampleRefuted,
	} {
		if job, err := s.refresh([]byte(stored), task.Key{}); err != nil || !job.Sample.Is(want) {
			t.Errorf("%s: got %#v, %v; want %s", stored, job.Sample, err, want)
		}
	}
}
