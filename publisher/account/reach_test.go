package account

import (
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

func TestReachSaysWhetherChecksCanPass(t *testing.T) {
	twice, bounded := task.Check{Replicate: 2}, task.Check{Replicate: 1, Bound: task.MaxBound}
	unlike := protocol.ReachView{Machines: 2, Able: 2, Accounts: 2, Alike: 1}
	for name, c := range map[string]struct {
		job    task.JobSpec
		view   protocol.ReachView
		enough bool
		says   string
	}{
		"unlike CPUs":     {task.JobSpec{Meter: task.MeterLinuxAMD64, Check: twice}, unlike, false, "same CPU class"},
		"compared":        {task.JobSpec{Meter: task.MeterLinuxAMD64, Check: twice, Compare: &task.Compare{}}, unlike, true, "enough"},
		"pinned":          {task.JobSpec{Meter: task.MeterPinnedAMD64, Check: twice}, unlike, true, "enough"},
		"pinned, bounded": {task.JobSpec{Meter: task.MeterPinnedAMD64, Check: bounded}, unlike, false, "same CPU class"},
		"one account":     {task.JobSpec{Check: bounded}, protocol.ReachView{Machines: 3, Able: 3, Accounts: 1, Alike: 1}, false, "needs 2 accounts, so the job will wait"},
		"no machines":     {task.JobSpec{Check: twice}, protocol.ReachView{}, false, "invite volunteers"},
		"new leader":      {task.JobSpec{Check: twice}, protocol.ReachView{Machines: 2, Unknown: 2}, false, "may have to wait"},
		"small region":    {task.JobSpec{Check: twice}, protocol.ReachView{Machines: 2, Able: 2, Accounts: 2, Alike: 2, AtMost: true}, false, "At most 2 of 2"},
	} {
		if r := reachOf("lab", &c.job, 0, c.view); r.Enough != c.enough || !strings.Contains(r.Text(), c.says) {
			t.Errorf("%s: got %t and %q, want %t and %q", name, r.Enough, r.Text(), c.enough, c.says)
		}
	}
}
