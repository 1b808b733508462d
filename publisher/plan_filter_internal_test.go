package publisher

import (
	"testing"

	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

func TestAModelIsSpotCheckedOnceTheFloorCertifiesIt(t *testing.T) {
	p := &Plan{Spec: task.JobSpec{Meter: task.MeterTensors, Inputs: []task.Input{{Path: "model.gguf"}}, Check: task.Check{Replicate: 2}}}
	p.Spec.Split = task.Split{Kind: task.SplitLines, Lines: task.Lines{Path: table.RequestsPath, Tasks: 4}}
	for n := range uint64(2000) {
		p.Requests = n
		if got := cheapest(p); (got.Bound > 0) != (n >= 634) {
			t.Errorf("%d requests get the check %+v", n, got)
		}
	}
	p.Spec.Reduce = &task.Reduce{FanIn: 2}
	if got := cheapest(p); got.Replicate != 2 {
		t.Errorf("a job whose sample is drawn from four tasks gets the check %+v", got)
	}
}
