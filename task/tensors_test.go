package task_test

import (
	"errors"
	"testing"

	"github.com/sheafgrid/sheaf/task"
)

func TestTheLimitOnTensors(t *testing.T) {
	spec := task.JobSpec{
		Program: task.EmptyDigest, Meter: task.MeterTensors, Check: task.Check{Replicate: 1, MaxAttempts: 1},
		Split:  task.Split{Kind: task.SplitRange, Range: task.Range{To: 1, Step: 1}},
		Limits: task.Limits{Work: 1, Memory: task.WasmPage, Wall: 1000, Deadline: 1000},
	}
	sums := map[task.Digest]bool{}
	for _, spec.Limits.Tensors = range []uint64{0, 1, task.MaxTensors} {
		made, err := spec.Task(task.JobID{}, 0, 0, nil)
		if err := errors.Join(err, spec.Validate()); err != nil || sums[made.Sum()] {
			t.Fatalf("%d bytes: %v; the checksum is that of another task: %t", spec.Limits.Tensors, err, sums[made.Sum()])
		}
		sums[made.Sum()] = true
		if want := task.WasmPage + spec.Limits.Tensors; made.Memory() != want || spec.MemoryOf(0) != want {
			t.Errorf("a machine must offer %d or %d bytes, want %d", made.Memory(), spec.MemoryOf(0), want)
		}
	}
	tooMany, otherMeter := spec, spec
	tooMany.Limits.Tensors++
	otherMeter.Meter = 2
	if !errors.Is(tooMany.Validate(), task.ErrBadJob) || !errors.Is(otherMeter.Validate(), task.ErrBadJob) {
		t.Errorf("got %v and %v, want two refusals", tooMany.Validate(), otherMeter.Validate())
	}
}
