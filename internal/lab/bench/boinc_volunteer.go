package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/internal/lab/processes"
	"github.com/sheafgrid/sheaf/internal/lab/system"
	"github.com/sheafgrid/sheaf/internal/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// firstCredit attaches a client as it comes, and waits until it shows credit.
func (s *boincStory) firstCredit(ctx context.Context) error {
	_, job, err := s.begin(ctx)
	if err != nil {
		return err
	}
	return s.audit(ctx, nil, job)
}

func (s *boincStory) begin(ctx context.Context) (key string, job protocol.JobView, err error) {
	id, err := s.submit(ctx, 1, 2_000_000, 1, "1G")
	if err != nil {
		return "", job, err
	}
	if key, err = s.account("ada"); err != nil {
		return "", job, err
	}
	s.Say("boinccmd --project_attach %s KEY", s.address())
	began := time.Now()
	b, err := s.attach(ctx, "boinc", key)
	if err != nil {
		return "", job, err
	}
	s.shown = 0
	var credit float64
	if err := s.until(ctx, "the client to show credit", func() bool {
		credit, _ = strconv.ParseFloat(b.Field(ctx, "--get_project_status", "user_total_credit"), 64) // else 0
		return credit > 0
	}); err != nil {
		return "", job, err
	}
	s.result.FirstCredit = time.Since(began).Round(100 * time.Millisecond).Seconds()
	s.Say("The client shows %f cobblestones, %s after it was started", credit, quantity.DurationText(time.Since(began)))
	job, err = s.ended(ctx, id)
	return key, job, err
}

// volunteer does to a client what its owner may do.
func (s *boincStory) volunteer(ctx context.Context) error {
	key, first, err := s.begin(ctx)
	if err != nil {
		return err
	}
	v := &volunteer{boincStory: s, client: s.clients[0], key: key, jobs: []protocol.JobView{first}}
	for _, part := range []func(context.Context) error{v.interrupt, v.upload, v.fail, v.abort} {
		if err := part(ctx); err != nil {
			return err
		}
	}
	if err := s.audit(ctx, nil, v.jobs...); err != nil { // a detach deletes the client's list of jobs
		return err
	}
	return v.attachAgain(ctx)
}

// volunteer is the owner of one client.
type volunteer struct {
	*boincStory
	client *processes.BOINC
	key    string
	jobs   []protocol.JobView // that have ended
}

// longTask is so many numbers that a task takes ten seconds or more.
const longTask = 3_000_000_000

// do runs boinccmd, and waits for a new line in the client's log.
func (v *volunteer) do(ctx context.Context, awaited string, args ...string) error {
	from := len(v.client.Lines())
	v.Say("boinccmd %s", strings.ReplaceAll(strings.Join(args, " "), v.key, "KEY"))
	if _, err := v.client.Command(ctx, args...); err != nil {
		return err
	}
	return v.logs(ctx, from, awaited)
}

func (v *volunteer) logs(ctx context.Context, from int, text string) error {
	return v.until(ctx, fmt.Sprintf("the client to log %q", text), func() bool {
		return slices.ContainsFunc(v.client.Lines()[from:], func(line string) bool { return strings.Contains(line, text) })
	})
}

// start submits a job of one task, and waits until that runs.
func (v *volunteer) start(ctx context.Context, numbers uint64, work string) (task.JobID, error) {
	id, err := v.submit(ctx, 1, numbers, 1, work)
	if err != nil {
		return id, err
	}
	return id, v.do(ctx, "Starting task", "--project", v.address(), "update")
}

func (v *volunteer) finish(ctx context.Context, id task.JobID) (protocol.JobView, error) {
	job, err := v.ended(ctx, id)
	v.jobs = append(v.jobs, job)
	return job, err
}

// ran is the processor time of the client's task, in seconds.
func (v *volunteer) ran(ctx context.Context) float64 {
	seconds, _ := strconv.ParseFloat(v.client.Field(ctx, "--get_tasks", "current CPU time"), 64) // else 0
	return seconds
}

// interrupt suspends a task, ends the client in the middle of it, and lets it finish without a network.
func (v *volunteer) interrupt(ctx context.Context) error {
	id, err := v.start(ctx, longTask, "1000G")
	if err != nil {
		return err
	}
	if err := v.until(ctx, "the task to run", func() bool { return v.ran(ctx) > 0.5 }); err != nil {
		return err
	}
	if err := v.do(ctx, "Suspending computation", "--set_run_mode", "never"); err != nil {
		return err
	}
	if err := v.until(ctx, "the task to stand still", v.standsStill); err != nil {
		return err
	}
	if err := v.do(ctx, "Resuming computation", "--set_run_mode", "auto"); err != nil {
		return err
	}
	if err := v.do(ctx, "Exiting", "--quit"); err != nil {
		return err
	}
	if err := v.until(ctx, "the client to end", func() bool { return !v.client.Running() }); err != nil {
		return err
	}
	from := len(v.client.Lines())
	if err := v.StartBOINC(ctx, v.client); err != nil {
		return err
	}
	v.Say("Started the client again. The example's program cannot be saved, so its task begins again")
	if err := errors.Join(v.do(ctx, "Suspending network", "--set_network_mode", "never"), v.logs(ctx, from, "finished")); err != nil {
		return err
	}
	if err := v.do(ctx, "Resuming network", "--set_network_mode", "auto"); err != nil {
		return err
	}
	job, err := v.finish(ctx, id)
	if err == nil && (job.State != "done" || job.Levels[0].Failed > 0) {
		v.problem("the interrupted job ended %s with %d failed tasks", job.State, job.Levels[0].Failed)
	}
	return err
}

// standsStill reports whether the client's tasks take next to no processor time for a second.
func (v *volunteer) standsStill() bool {
	tasks, err := system.Children(v.client.Cmd.Process.Pid)
	before := system.Ran(tasks)
	time.Sleep(time.Second)
	return err == nil && system.Ran(tasks)-before < 10*time.Millisecond
}

// upload runs a task that reads an input, and whose result is too large to travel with a scheduler request.
func (v *volunteer) upload(ctx context.Context) error {
	const file = "project: examples\nprogram: examples/primes/sum.wasm\ninputs: [\"0000000000/stdout\"]\nsplit: {range: {to: 1, step: 1}}\ncheck: {replicate: 1}\n"
	var lines []byte
	for i := range 20_000 { // with gaps between them, so that none are added up
		lines = fmt.Appendf(lines, "%d,%d,1,0\n", 2*i, 2*i+1)
	}
	if err := errors.Join(os.Mkdir(filepath.Join(v.Dir, "0000000000"), 0o755), os.WriteFile(filepath.Join(v.Dir, "0000000000", "stdout"), lines, 0o644), os.WriteFile(filepath.Join(v.Dir, "large.yaml"), []byte(file), 0o644)); err != nil {
		return err
	}
	id, err := v.SubmitJob(ctx, "large.yaml", "publisher.key")
	if err != nil {
		return err
	}
	if err := v.do(ctx, "Finished upload", "--project", v.address(), "update"); err != nil {
		return err
	}
	if _, err := v.finish(ctx, id); err != nil {
		return err
	}
	_, err = v.Command(ctx, "job", "fetch", id.String(), "--out", "large", "--server", v.servers()) // it checks every digest
	return err
}

// fail runs a task beyond its limit of work. That is a result, too.
func (v *volunteer) fail(ctx context.Context) error {
	id, err := v.start(ctx, longTask, "100M")
	if err != nil {
		return err
	}
	job, err := v.finish(ctx, id)
	if err != nil {
		return err
	}
	if v.Say("A task ran into its limit of work: its job has %d with an error", job.Levels[0].Errors); job.Levels[0].Errors != 1 {
		v.problem("the task beyond its limit did not fail")
	}
	return nil
}

// abort has the owner abort one task, and the publisher cancel the job of another.
func (v *volunteer) abort(ctx context.Context) error {
	id, err := v.start(ctx, 10*longTask, "10000G")
	if err != nil {
		return err
	}
	if err := v.do(ctx, "aborted by user", "--task", v.address(), v.client.Field(ctx, "--get_tasks", "name"), "abort"); err != nil {
		return err
	}
	if _, err := v.Command(ctx, "job", "cancel", id.String(), "--account", "publisher.key", "--server", v.servers()); err != nil {
		return err
	}
	if err := v.do(ctx, "Reporting", "--project", v.address(), "update"); err != nil { // it would back off for a minute
		return err
	}
	if _, err := v.finish(ctx, id); err != nil {
		return err
	}
	if id, err = v.start(ctx, 11*longTask, "10000G"); err != nil {
		return err
	}
	v.Say("The publisher cancels the job")
	if _, err := v.Command(ctx, "job", "cancel", id.String(), "--account", "publisher.key", "--server", v.servers()); err != nil {
		return err
	}
	_, err = v.finish(ctx, id)
	return err
}

func (v *volunteer) attachAgain(ctx context.Context) error {
	before := v.client.Field(ctx, "--get_project_status", "host_total_credit")
	if err := v.do(ctx, "Detaching", "--project", v.address(), "detach"); err != nil {
		return err
	}
	if err := v.do(ctx, "Scheduler request completed", "--project_attach", v.address(), v.key); err != nil {
		return err
	}
	hosts, err := v.Hosts()
	after := v.client.Field(ctx, "--get_project_status", "host_total_credit")
	if v.Say("The cluster has %d host. It had %s cobblestones, and has %s", len(hosts), before, after); err == nil && (len(hosts) != 1 || after == "0.000000") {
		v.problem("the client that attached again is not the same host")
	}
	return err
}
