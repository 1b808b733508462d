package client

import (
	"os"
	"testing"
	"time"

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

func TestACheckpointSurvivesALowerDiskLimit(t *testing.T) {
	saved, err := openCheckpoints(t.TempDir(), 1<<20, time.Second)
	if err != nil {
		t.Fatal(err)
	}
	r, h := &run{Agent: &Agent{saved: saved, rules: plan.Rules{Disk: 100 << 20}}}, &held{}
	h.attempt.Task = task.Task{Setup: &task.Setup{Workspace: &task.Workspace{}}, Inputs: []task.InputRange{{Length: 1 << 30}}}
	next := &held{}
	next.attempt.Task.Setup = h.attempt.Task.Setup
	r.queue = []*held{h, next}
	saved.room(h.attempt.ID, 1)
	if err := os.WriteFile(saved.path(h.attempt.ID), []byte("x"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := r.lacksDisk(h, errImageRoom); err != nil || !saved.has(h.attempt.ID) || h.stage != plan.StageAccepted {
		t.Errorf("the task is %s, and its checkpoint exists: %v (error: %v)", h.stage, saved.has(h.attempt.ID), err)
	}
	if r.waitingForDisk()[next] {
		t.Error("another task waits for the one that does not fit")
	}
}
