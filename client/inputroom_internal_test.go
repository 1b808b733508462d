package client

import (
	"testing"

	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/task"
)

func TestInputsOfHeldTasksFitTheDiskTogether(t *testing.T) {
	r := &run{Agent: &Agent{}}
	half := int64(ImageRoom(new(r.Rules())) / 2)
	add := func(stage plan.Stage, input string) *held {
		h := &held{stage: stage}
		h.attempt.Task = task.Task{Setup: &task.Setup{Workspace: &task.Workspace{}}, Inputs: []task.InputRange{{Digest: task.Sum([]byte(input)), Length: half}}}
		r.queue = append(r.queue, h)
		return h
	}
	same, second, third := add(plan.StageAccepted, "a"), add(plan.StageAccepted, "b"), add(plan.StageAccepted, "c")
	running := add(plan.StageRunning, "a")
	if waits := r.waitingForDisk(); waits[same] || waits[second] || !waits[third] || waits[running] {
		t.Errorf("only the third input should wait, but got %v", waits)
	}
	running.stage, same.stage = plan.StageReportable, plan.StageReportable
	if r.waitingForDisk()[third] {
		t.Error("it still waits after the others have ended")
	}
}
