package referee

import (
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

func TestARunningJobIsTheWeakest(t *testing.T) {
	report := Report{
		{Statement: protocol.Statement{State: protocol.SampleCertified, Tasks: 100, Sample: 20, WrongAtMost: 13}},
		stillRunning(task.JobID{1}),
	}
	if line := report.String(); report.Certified() || !strings.Contains(line, "not certified: it is still running") {
		t.Errorf("got %q", line)
	}
}

func TestASampleThatEndedEarlyIsIncomplete(t *testing.T) {
	whole, short := levelRecord{Sample: 20, Wanted: 20}, levelRecord{Sample: 2, Wanted: 20, Why: errTooSlow.Error()}
	for k, levels := range [][]levelRecord{{whole, whole}, {short}, {whole, {Why: errOtherClass.Error()}}} {
		f := Finding{Statement: protocol.Statement{Tasks: 100, Unchecked: 20}}
		for level, x := range levels {
			f.add(uint8(level), x)
		}
		if r := (Report{f}); !r.Certified() || r.Complete() != (k == 0) {
			t.Errorf("case %d is complete: %t. %s", k, r.Complete(), r)
		}
	}
}

func TestTheSummarySaysIfReplicationWasGivenUp(t *testing.T) {
	if got := (Report{{single: 2}, {single: 3}}).String(); !strings.Contains(got, "no second account was left to repeat 5 tasks") {
		t.Errorf("got %q", got)
	}
	if got := (Report{{}}).String(); strings.Contains(got, "second account") {
		t.Errorf("got %q", got)
	}
}
