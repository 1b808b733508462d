package publisher_test

import (
	"context"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

// lostList is a job that has lost the lists of outputs of some tasks.
type lostList struct {
	*fakeJob
	ranges [][2]uint64 // first and last task
}

func (j lostList) Results(ctx context.Context, job task.JobID, level uint8, from uint64, limit int) (protocol.ResultPage, error) {
	for _, r := range j.ranges {
		if from <= r[1] && from+uint64(limit) > r[0] {
			return protocol.ResultPage{}, protocol.Refuse(protocol.CodeDamaged, "lost")
		}
	}
	return j.fakeJob.Results(ctx, job, level, from, limit)
}

func TestFetchGetsTheNeighboursOfALostResult(t *testing.T) {
	j, dir := newFakeJob(t, 3, 0, task.CollectFiles), t.TempDir()
	_, err := publisher.Fetch(t.Context(), lostList{j, [][2]uint64{{1, 1}}}, j.id, dir, publisher.FetchOptions{})
	if !protocol.HasCode(err, protocol.CodeDamaged) || !strings.Contains(err.Error(), ": the result of task 1. ") {
		t.Errorf("got %v, want only task 1 named", err)
	}
	if files := tree(t, dir); files["tasks/0000000000/stdout"] == "" || files["tasks/0000000002/stdout"] == "" {
		t.Errorf("got only %v", files)
	}
}

func TestFetchNamesLostResultsAsRanges(t *testing.T) {
	for want, ranges := range map[string][][2]uint64{
		"the results of tasks 0 to 29, the result of task 31, the results of tasks 33 to 49": {{0, 29}, {31, 31}, {33, 49}},
		"probably the results of tasks 0 to 4095":                                            {{0, 4095}},
	} {
		j := newFakeJob(t, int(ranges[len(ranges)-1][1])+1, 0, task.CollectFiles)
		_, err := publisher.Fetch(t.Context(), lostList{j, ranges}, j.id, t.TempDir(), publisher.FetchOptions{})
		if err == nil || !strings.Contains(err.Error(), ": "+want+". ") {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
