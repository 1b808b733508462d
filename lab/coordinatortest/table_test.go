package coordinatortest_test

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// sweepSpec has 20 tasks of an epidemic for each rate of infection.
func sweepSpec(t *testing.T, betas ...string) *task.JobSpec {
	s := spec(t, 1, 2)
	s.Name, s.Args = "epidemic in a small town", []string{"{beta}", "{gamma}", "{seed}"}
	s.Split = task.Split{Kind: task.SplitGrid, Grid: []task.Axis{
		{Name: "beta", Values: betas}, {Name: "gamma", Values: strings.Fields("0.10 0.15 0.20 0.30")}, {Name: "seed", Values: strings.Fields("1 2 3 4 5")},
	}}
	return s
}

// epidemic computes a task of sweepSpec, and fails for one of them.
func epidemic(k *task.Task) (task.Exit, map[string]string) {
	switch {
	case len(k.Args) != 3:
		return honest(k)
	case k.Index == 7:
		return 1, map[string]string{task.OutputStderr: "Traceback (most recent call last):\nZeroDivisionError: division by zero\n"}
	}
	beta, _ := strconv.ParseFloat(k.Args[0], 64)
	gamma, _ := strconv.ParseFloat(k.Args[1], 64)
	random := rand.New(rand.NewPCG(k.Seed, 0))
	well, ill, peak := 980.0, 20, 20
	for ; ill > 0; peak = max(peak, ill) {
		if rate := beta * well / 1000; random.Float64() < rate/(rate+gamma) {
			well, ill = well-1, ill+1
		} else {
			ill--
		}
	}
	return 0, map[string]string{task.OutputStdout: fmt.Sprintf("peak=%d final=%.3f\n", peak, 1-well/1000)}
}

// shows checks a stranger's reading: it has each part, and none of those that begin with "!".
func shows(t *testing.T, c *coordinatortest.Cluster, path string, status int, parts ...string) {
	t.Helper()
	got, body := send(t, c, "GET", path, nil)
	for _, part := range parts {
		if text, not := strings.CutPrefix(part, "!"); got != status || strings.Contains(body, text) == not {
			t.Fatalf("%s: status %d, want %d and %q in\n%s", path, got, status, part, body)
		}
	}
}

func TestPageShowsFinalResultsAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		p := c.NewPublisher(1, program(t))
		hosts := []*coordinatortest.Host{c.NewHost(1, epidemic), c.NewHost(2, epidemic)}
		id := p.Submit(sweepSpec(t, "0.2", "0.40"))
		page, api := "/jobs/"+id.String(), protocol.JobPath(id)
		for i := range 6 {
			hosts[i%2].Contact(4)
		}
		var own protocol.JobView
		if p.Read(api, &own); own.Progress.Accepted == 0 {
			t.Fatal("nothing is accepted: the test shows nothing")
		}
		shows(t, c, page, http.StatusOK, "No result is final so far", "--follow", ">0.40<", "!peak", "!ZeroDivision", "!table.csv") // T3
		shows(t, c, api+"/table.csv", http.StatusNotFound, "not final yet")
		shows(t, c, api+"/plot.svg?x=exit", http.StatusNotFound, "no values")

		work(t, c, id, hosts, nil)
		shows(t, c, page, http.StatusOK, "final against gamma, by beta", "39 of 40 rows", "ZeroDivisionError", "Page 1 of 2", "table.csv")
		shows(t, c, page+"?sort=index&order=descending&page=99", http.StatusOK, "Page 2 of 2", `<tbody><tr class="final"><td class="n">14<`)
		shows(t, c, page+"?x=%3Cb%3E&page=-1", http.StatusOK, "has no column", "!<b>", "Page 1 of 2")
		shows(t, c, api+"/plot.svg?x=peak", http.StatusOK, "Histogram of peak")
		shows(t, c, api+"/table.csv", http.StatusOK, "index,beta,gamma,seed,exit,peak,final,state,error\n", "\n7,0.2,0.15,3,1,,,failed,ZeroDivisionError")

		more := sweepSpec(t, "0.6", "0.2")
		more.Continues = id
		later := p.Submit(more)
		shows(t, c, page, http.StatusOK, later.String(), "40 of 60 results are final so far")
		work(t, c, later, hosts, nil)
		shows(t, c, protocol.JobPath(later)+"/table.csv", http.StatusOK, "\n7,0.2,0.15,3,0,", "\n20,0.40,", "\n59,0.6,")

		page = "/jobs/" + later.String()
		shows(t, c, page, http.StatusOK, "!mixes results", "!lacks the results")
		changed := sweepSpec(t, "0.7")
		changed.Continues, changed.Args[1] = id, "0.5"
		work(t, c, p.Submit(changed), hosts, nil)
		sealed(t, c, id)
		p.Do(protocol.PurposeForget, protocol.Forget{Job: id})
		shows(t, c, page, http.StatusOK, "differ in the arguments", "lacks the results of job "+id.String())
	})
}

func TestPageOfOddResults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		p := c.NewPublisher(1, program(t))
		var printed string
		host := c.NewHost(1, func(k *task.Task) (task.Exit, map[string]string) {
			return 0, map[string]string{task.OutputStdout: []string{printed, "<b>sum</b>"}[k.Level]}
		})
		pageOf := func(text string) string {
			s := spec(t, 6, 1)
			printed, s.Reduce = text, &task.Reduce{Program: s.Program, Meter: s.Meter, FanIn: 8, Limits: s.Limits}
			return "/jobs/" + work(t, c, p.Submit(s), []*coordinatortest.Host{host}, nil).Job.String()
		}
		shows(t, c, pageOf(`{"\"><b>": "</svg><b>"}`), http.StatusOK, "Histogram of &#34;&gt;&lt;b&gt;", "&lt;b&gt;sum", "!<b>")
		shows(t, c, pageOf(strings.Repeat("\x00", 800<<10)), http.StatusOK, "too large for the site", "&lt;b&gt;sum")
		huge := p.Submit(spec(t, 1e6, 1))
		shows(t, c, "/jobs/"+huge.String(), http.StatusOK, "up to 20,000 tasks", "--csv table.csv")
	})
}

func TestListOfJobsResumesBeforeAJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		p, s := c.NewPublisher(1, program(t)), spec(t, 1, 1)
		s.Continues = p.Submit(s)
		later := []task.JobID{p.Submit(s), p.Submit(s), p.Submit(s)}
		var got []protocol.JobView
		c.GetJSON(fmt.Sprintf("%s?continues=%s&before=%s", protocol.PathJobs, s.Continues, later[1]), &got)
		if len(got) != 1 || got[0].Job != later[0] {
			t.Errorf("got %+v, want only job %s", got, later[0])
		}
		shows(t, c, protocol.PathJobs+"?before=x", http.StatusBadRequest, "before")
	})
}
