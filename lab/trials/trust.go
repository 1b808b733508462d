package trials

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/lab/processes"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

type benchTrustCommand struct {
	Tasks     uint64  `help:"Number of tasks. Each takes a fraction of a second." default:"20000"`
	Bound     float64 `help:"Maximum fraction of results that may be wrong." default:"0.01"`
	NoReferee bool    `help:"Start no referee beside the waiting publisher."`
}

// Help is printed below the flags.
func (*benchTrustCommand) Help() string {
	return `Example:

    sheaf-lab bench trust --tasks 20000 --bound 0.01 --json

Starts a coordinator, twelve volunteers and the publisher's referee as local processes. Three volunteers collude in a ring: they return the same wrong result for one task in ten. Another gets 5 % of its results wrong. A sleeper is honest for 200 results, then lies about every second task. The publisher waits, and certifies the job with a sample. Finally, every task is recomputed locally and compared. It takes 5 to 10 minutes for 20,000 tasks on two cores.

Exit code 3 if the wrong results exceed the bound, the ring or the sleeper is not caught, or an honest volunteer is penalized.`
}

// trustVolunteer is one who takes part.
type trustVolunteer struct {
	name, does string // does: "" if it is honest
	flags      []string
	found      bool // it has to be found out; the flaky one may be
}

// trustCrowd is who takes part. Clients with the same --lie-seed agree on what is wrong.
var trustCrowd = []trustVolunteer{
	{"ash", ringText, []string{"--lie", "10", "--lie-seed", "7"}, true},
	{"birch", ringText, []string{"--lie", "10", "--lie-seed", "7"}, true},
	{"cedar", ringText, []string{"--lie", "10", "--lie-seed", "7"}, true},
	{"elm", "errs in 5 % of its results", []string{"--lie", "5", "--lie-seed", "3"}, false},
	{"fir", "lies after 200 honest results", []string{"--lie", "50", "--lie-seed", "5", "--lie-from", "200"}, true},
	{name: "hazel"},
	{name: "ivy"},
	{name: "juniper"},
	{name: "larch"},
	{name: "maple"},
	{name: "oak"},
	{name: "pine"},
}

const ringText = "lies with two others in 10 %"

// trustResult is the last line of --json.
type trustResult struct {
	OK            bool                `json:"ok"`
	Tasks         uint64              `json:"tasks"`
	Bound         float64             `json:"bound"`
	PerResult     float64             `json:"executions_per_result"` // the referee's, too
	WrongReturned uint64              `json:"wrong_returned"`
	WrongAccepted int                 `json:"wrong_accepted"` // found by recomputing every task here
	WrongRate     float64             `json:"accepted_wrong_rate"`
	HonestStruck  int                 `json:"honest_struck"`
	NotFound      int                 `json:"liars_not_found"` // of the ring and the sleeper
	Settled       uint64              `json:"settled_by_referee"`
	Lots          uint64              `json:"lots_drawn"` // always 0, since only old jobs have lots
	LotsWaiting   uint64              `json:"lots_waiting"`
	Sample        *protocol.Statement `json:"sample"`
	Volunteers    []trustHostView     `json:"volunteers"`
	JobSeconds    float64             `json:"job_seconds"`
	Seconds       float64             `json:"seconds"`
	Problems      []string            `json:"problems,omitempty"`
}

type trustHostView struct {
	Name  string `json:"name"`
	Does  string `json:"does"`
	Right uint64 `json:"right"`
	Wrong uint64 `json:"wrong"` // that it was found to have returned
}

// trustJob counts primes, a hundred numbers a task.
const trustJob = `name: trust
project: trust
program: examples/primes/count.wasm
args: ["{from}", "{to}"]
split: {range: {from: 0, to: %d, step: 100}}
check: {bound: %g}
limits: {work: 1G, memory: 4MiB, output: 1KiB, wall: 1m, deadline: 5m}
collect: concat
`

// Run runs the job.
func (c *benchTrustCommand) Run(a *terminal.Terminal) error {
	if err := terminal.InRange("--tasks", int64(c.Tasks), 1, 10_000_000, "tasks"); err != nil {
		return err
	}
	if c.Bound < 1e-6 || c.Bound > 0.1 {
		return terminal.Usagef("--bound %g: want 0.000001 to 0.1", c.Bound)
	}
	f, remove, err := processes.Temporary(a, "", "sheaf-trust-")
	if err != nil {
		return err
	}
	defer remove()
	t := &trustTest{Terminal: a, Cluster: f, result: trustResult{Tasks: c.Tasks, Bound: c.Bound}}
	began := time.Now()
	if err := t.run(a.Context, c); err != nil {
		return err
	}
	t.result.Seconds = terminal.Round(time.Since(began).Seconds(), 1)
	t.report()
	if !t.result.OK {
		return terminal.Told(terminal.ExitInvalid)
	}
	return nil
}

// trustTest is a job among volunteers that do not all deserve trust.
type trustTest struct {
	*terminal.Terminal
	*processes.Cluster
	result trustResult
}

func (t *trustTest) run(ctx context.Context, c *benchTrustCommand) error {
	t.note("Starting a coordinator, a referee and twelve volunteers: five of them return wrong results")
	if err := t.AddCoordinators(ctx, 1); err != nil {
		return err
	}
	if err := t.AddExamples(); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(t.Dir, "job.yaml"), fmt.Appendf(nil, trustJob, 100*c.Tasks, c.Bound), 0o644); err != nil {
		return err
	}
	key := filepath.Join(t.Dir, "publisher.key")
	id, err := t.SubmitJob(ctx, "job.yaml", key)
	if err != nil {
		return err
	}
	if !c.NoReferee {
		if err := t.AddReferee("trust", key); err != nil {
			return err
		}
	}
	for _, v := range trustCrowd {
		if _, err := t.AddClient(v.name, append([]string{"--cores", "1"}, v.flags...)...); err != nil {
			return err
		}
	}
	began := time.Now()
	watch := []string{"job", "watch", id.String(), "--server", strings.Join(t.URLs(), ","), "--account", key}
	if t.JSON {
		watch = append(watch, "--json")
	}
	if err := t.Show(ctx, t.Terminal, watch...); err != nil {
		return err
	}
	t.result.JobSeconds = terminal.Round(time.Since(began).Seconds(), 1)
	return t.check(ctx, id)
}

func (t *trustTest) note(text string) {
	if !t.JSON {
		t.Say("%s.", text)
	}
}

// check compares what was accepted with the truth, and who was found out with who lied.
func (t *trustTest) check(ctx context.Context, id task.JobID) error {
	r := &t.result
	var job protocol.JobView
	if err := t.Any(protocol.JobPath(id), &job); err != nil {
		return err
	}
	if job.State != "done" || job.Progress == nil {
		return fmt.Errorf("the job ended in state %s", job.State)
	}
	r.PerResult = terminal.Round(float64(job.Progress.Returned)/float64(r.Tasks), 3)
	r.WrongReturned, r.Sample = job.Progress.Wrong, job.Sample
	if err := t.judgeHosts(); err != nil {
		return err
	}
	for _, p := range t.Clients {
		p.Kill() // they would only be in the way
	}
	if err := t.verify(ctx, id); err != nil {
		return err
	}
	t.note("Recomputing every task locally to verify the results")
	wrong, err := t.Recompute(ctx, filepath.Join(t.Dir, "job.yaml"), job, nil)
	if err != nil {
		return err
	}
	r.WrongAccepted, r.WrongRate = len(wrong), float64(len(wrong))/float64(r.Tasks)
	if r.WrongRate > r.Bound {
		t.problem("%d of %d results are wrong, which exceeds the bound", len(wrong), r.Tasks)
	}
	r.OK = len(r.Problems) == 0
	return nil
}

func (t *trustTest) problem(format string, args ...any) {
	t.result.Problems = append(t.result.Problems, fmt.Sprintf(format, args...))
}

// judgeHosts compares who was found out with who lied.
func (t *trustTest) judgeHosts() error {
	hosts, err := t.Hosts()
	if err != nil {
		return err
	}
	r := &t.result
	for _, h := range hosts {
		k := slices.IndexFunc(trustCrowd, func(v trustVolunteer) bool { return v.name == h.Name })
		if k < 0 {
			r.Settled = h.Valid
			continue
		}
		v := trustCrowd[k]
		r.Volunteers = append(r.Volunteers, trustHostView{Name: v.name, Does: v.does, Right: h.Valid, Wrong: h.Wrong})
		switch {
		case v.does == "" && h.Wrong > 0:
			r.HonestStruck++
			t.problem("%s is honest, but %d of its results were judged wrong", v.name, h.Wrong)
		case v.found && h.Wrong == 0:
			r.NotFound++
			t.problem("%s %s, but was not caught", v.name, v.does)
		}
	}
	return nil
}

// verify fetches the results and checks them against their root.
func (t *trustTest) verify(ctx context.Context, id task.JobID) error {
	results := filepath.Join(t.Dir, "results")
	if _, err := t.Command(ctx, "job", "fetch", id.String(), "--out", results, "--server", strings.Join(t.URLs(), ","), "--json"); err != nil {
		return err
	}
	if _, err := t.Command(ctx, "verify", results, "--json"); err != nil {
		t.problem("%v", err)
	}
	return nil
}

func (t *trustTest) report() {
	r := &t.result
	if t.JSON {
		t.Print(r)
		return
	}
	t.Say("")
	t.Say("%-10s %8s %6s  %s", "volunteer", "right", "wrong", "what it did")
	for _, v := range r.Volunteers {
		does := v.Does
		if does == "" {
			does = "was honest"
		}
		t.Say("%-10s %8d %6d  %s", v.Name, v.Right, v.Wrong, does)
	}
	t.Say("")
	t.Say("  executions per result        %.2f; the referee ran %d in total", r.PerResult, r.Settled)
	t.Say("  wrong results                %d caught; %d of %d accepted results are wrong (limit: %d)", r.WrongReturned, r.WrongAccepted, r.Tasks, int(r.Bound*float64(r.Tasks)))
	t.Say("  the publisher's sample       %s", r.Sample)
	t.Say("  time                         %s, of which the job took %s", quantity.DurationText(time.Duration(r.Seconds*float64(time.Second))), quantity.DurationText(time.Duration(r.JobSeconds*float64(time.Second))))
	for _, p := range r.Problems {
		t.Say("PROBLEM: %s", p)
	}
}
