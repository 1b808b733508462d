package trials

import (
	"context"
	"testing"

	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

func TestTrialIsRepeatedOnlyForOtherCalls(t *testing.T) {
	var runs uint64
	try := remembered(t.TempDir(), func(context.Context, *publisher.Plan) (publisher.Trial, error) {
		runs++
		return publisher.Trial{Work: runs, Outputs: task.OutputList{{Name: task.OutputStdout, Size: 7}}}, nil
	})
	for _, c := range []struct {
		args []string
		want uint64
	}{{[]string{"f", "--seed=0"}, 1}, {[]string{"g", "--seed=0"}, 2}, {[]string{"f", "--seed=1"}, 1}} {
		got, err := try(t.Context(), &publisher.Plan{Spec: task.JobSpec{Args: c.args}})
		if err != nil || got.Work != c.want || got.Outputs.Size() != 7 {
			t.Errorf("%v: got %+v, %v; want the result of run %d", c.args, got, err, c.want)
		}
	}
}

func TestSweepWithReuseKeepsItsTrials(t *testing.T) {
	name := func(reuse bool, calls uint32, rows string) string {
		sample := &task.Table{Rows: uint64(calls), PerTask: calls, Index: task.Sum([]byte(rows))}
		return trialName(&task.JobSpec{Reuse: reuse, Split: task.Split{Kind: task.SplitTable, Table: sample}})
	}
	if name(true, 3, "a") != name(true, 3, "b") {
		t.Error("a sweep that has grown is measured again")
	}
	if name(true, 3, "a") == name(true, 6, "a") || name(false, 3, "a") == name(false, 3, "b") {
		t.Error("different trials have the same name")
	}
}
