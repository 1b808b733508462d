package referee

import (
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

func TestARunningJobIsTheWeakest(t *testing.T) {
	report := Report{
		{SampleView: protocol.SampleView{State: protocol.SampleCertified, Tasks: 100, Sample: 20, WrongAtMost: 13}},
		stillRunning(task.JobID{1}),
	}
	if line := report.String(); report.Certified() || !strings.Contains(line, "not certified: it is still running") {
		t.Errorf("got %q", line)
	}
}
