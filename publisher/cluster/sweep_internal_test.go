package cluster

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/referee"
	"github.com/sheafgrid/sheaf/task"
)

func TestLongSweepIsListedCompletelyOrRefused(t *testing.T) {
	first := task.JobID{1}
	for _, n := range []int{0, 999, 1000, 2001} {
		var jobs []protocol.JobView
		for i := range n {
			jobs = append(jobs, protocol.JobView{Job: task.JobID{2, byte(i >> 8), byte(i)}, Continues: first})
		}
		for _, old := range []bool{false, true} {
			got, err := continuations(t.Context(), first, func(_ context.Context, query string) ([]protocol.JobView, error) {
				from := 1 + slices.IndexFunc(jobs, func(j protocol.JobView) bool { return !old && strings.HasSuffix(query, "&before="+j.Job.String()) })
				return jobs[from:min(from+protocol.MaxJobsListed, n)], nil
			})
			refused := old && n >= protocol.MaxJobsListed
			if refused != (err != nil) || !refused && !reflect.DeepEqual(got, jobs) {
				t.Errorf("%d jobs, old coordinator %t: got %d jobs, %v", n, old, len(got), err)
			}
		}
	}
}

func TestACertifiedTableHasNoUnsampledJob(t *testing.T) {
	report := referee.Report{{Job: task.JobID{1}, Statement: protocol.Statement{State: protocol.SampleCertified}}}
	retry := &SweepJob{View: protocol.JobView{Job: task.JobID{2}}}
	first := &SweepJob{View: protocol.JobView{Job: task.JobID{1}}}
	report[0].Root = new(task.Tree).Root()
	if err := (JobTable{Jobs: []*SweepJob{first}}).confirm(report); err != nil {
		t.Errorf("the sampled job: %v", err)
	}
	if err := (JobTable{Jobs: []*SweepJob{retry}}).confirm(report); !errors.Is(err, publisher.ErrAnswer) {
		t.Errorf("another job in its place: %v", err)
	}
	if err := (JobTable{Jobs: []*SweepJob{first, retry}}).confirm(report); !errors.Is(err, publisher.ErrAnswer) {
		t.Errorf("got %v, want ErrAnswer", err)
	}
}

func TestARefutationOutdatesTheLatestReport(t *testing.T) {
	with := func(v protocol.Statement) string { return outcomes([]protocol.JobView{{Sample: &v}}) }
	if with(protocol.Statement{State: protocol.SampleCertified}) == with(protocol.Statement{State: protocol.SampleRefuted}) {
		t.Error("a client would go on calling the job certified")
	}
}

func TestOnlyAJobsOwnConfirmedErrataFailAFetch(t *testing.T) {
	report := referee.Report{{Job: task.JobID{1}, Statement: protocol.Statement{Errata: true}}}
	for name, j := range map[string]protocol.JobView{
		"own":     {Job: task.JobID{1}, Sample: &protocol.Statement{}},
		"older":   {Job: task.JobID{1}},
		"another": {Job: task.JobID{2}, Sample: &protocol.Statement{}},
	} {
		warned := false
		if err := refuseErrata(j, report, func(string, ...any) { warned = true }); (err != nil) != (name == "own") || warned != (name == "older") {
			t.Errorf("%s: got %v, and a warning: %t", name, err, warned)
		}
	}
}
