package cluster

import (
	"context"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

func TestLongSweepIsListedCompletely(t *testing.T) {
	first := task.JobID{1}
	for _, n := range []int{0, 999, 1000, 2001} {
		var jobs []protocol.JobView
		for i := range n {
			jobs = append(jobs, protocol.JobView{Job: task.JobID{2, byte(i >> 8), byte(i)}, Continues: first})
		}
		got, err := continuations(t.Context(), first, func(_ context.Context, query string) ([]protocol.JobView, error) {
			from := 1 + slices.IndexFunc(jobs, func(j protocol.JobView) bool { return strings.HasSuffix(query, "&before="+j.Job.String()) })
			return jobs[from:min(from+protocol.MaxJobsListed, n)], nil
		})
		if err != nil || !reflect.DeepEqual(got, jobs) {
			t.Errorf("%d jobs: got %d jobs, %v", n, len(got), err)
		}
	}
}
