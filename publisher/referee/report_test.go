package referee

import (
	"errors"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

func TestEveryLevelMustMatch(t *testing.T) {
	tasks := levelRecord{Tasks: 100, Units: 100, Sample: 20, Wanted: 20}
	for want, levels := range map[string][]levelRecord{
		protocol.SampleCertified:   {tasks, {Sample: 20, Wanted: 20}},
		protocol.SampleSpotChecked: {{Tasks: 100, Units: 100, Sample: 3, Wanted: 20}, {Sample: 20, Wanted: 20}},
		protocol.SampleUncertified: {tasks, {Wanted: 20, Why: errOtherClass.Error()}},
		protocol.SampleRefuted:     {tasks, {Wanted: 20, Wrong: []Mismatch{{}}}},
	} {
		f := Finding{Statement: protocol.Statement{Tasks: 100, Unchecked: 20}}
		for level, x := range levels {
			f.add(uint8(level), x)
		}
		if f.State != want {
			t.Errorf("got %q, want the state %s", f.Statement, want)
		}
	}
}

func TestACheckedReportCoversOnlyWhatWasSampled(t *testing.T) {
	certified := protocol.Statement{State: protocol.SampleCertified}
	report := Report{Statement: certified, byJob: map[task.JobID]Finding{{1}: {Statement: certified}}, owed: true}
	same, other := func(Finding) bool { return true }, func(Finding) bool { return false }
	if err := report.Confirm(task.JobID{1}, same); err != nil {
		t.Errorf("the sampled results: %v", err)
	}
	if err := report.Confirm(task.JobID{1}, other); !errors.Is(err, publisher.ErrAnswer) {
		t.Errorf("other results of the job: %v", err)
	}
	if err := report.Confirm(task.JobID{2}, same); !errors.Is(err, publisher.ErrAnswer) {
		t.Errorf("a job that has joined the sweep since: %v", err)
	}
}

func TestTheSummarySaysIfReplicationWasGivenUp(t *testing.T) {
	if got := (Report{Findings: []Finding{{single: 2}, {single: 3}}}).String(); !strings.Contains(got, "no second account was left to repeat 5 tasks") {
		t.Errorf("got %q", got)
	}
	if got := (Report{Findings: []Finding{{}}}).String(); strings.Contains(got, "second account") {
		t.Errorf("got %q", got)
	}
}
