package trials

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/lab/boinchost"
	"github.com/sheafgrid/sheaf/lab/boinctest"
	"github.com/sheafgrid/sheaf/lab/system"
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
	key, err = boinchost.Account(s.Context, s.Cluster, "ada")
	if err != nil {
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
	err = v.attachAgain(ctx)
	if err != nil {
		return err
	}
	return v.useWeakKey(ctx)
}

// volunteer is the owner of one client.
type volunteer struct {
	*boincStory
	client *boinchost.Host
	key    string
	jobs   []protocol.JobView // that have ended
	read   int                // lines of the client's log that lie before all that is awaited
}

// longTask is so many numbers that a task takes ten seconds or more.
const longTask = 3_000_000_000

// do runs boinccmd, and waits for a line in the client's log. The client may have got there by itself a moment before.
func (v *volunteer) do(ctx context.Context, awaited string, args ...string) error {
	v.Say("boinccmd %s", strings.ReplaceAll(strings.Join(args, " "), v.key, "KEY"))
	if _, err := v.client.Command(ctx, args...); err != nil {
		return err
	}
	return v.logs(ctx, awaited)
}

// logs waits for a line behind the one that was awaited last.
func (v *volunteer) logs(ctx context.Context, text string) error {
	return v.until(ctx, fmt.Sprintf("the client to log %q", text), func() bool {
		i := slices.IndexFunc(v.client.Lines()[v.read:], func(line string) bool { return strings.Contains(line, text) })
		v.read += i + 1
		return i >= 0
	})
}

// start submits a job of one task of primes, and waits until that runs.
func (v *volunteer) start(ctx context.Context, numbers uint64, work string) (task.JobID, error) {
	return v.fetch(ctx, "Starting task", func() (task.JobID, error) { return v.submit(ctx, 1, numbers, 1, work) })
}

// fetch has the client ask for a job as soon as it is submitted, and waits for a line about it.
func (v *volunteer) fetch(ctx context.Context, awaited string, submit func() (task.JobID, error)) (task.JobID, error) {
	v.read = len(v.client.Lines())
	id, err := submit()
	if err != nil {
		return id, err
	}
	return id, v.do(ctx, awaited, "--project", v.address(), "update")
}

// restart ends the client as its owner would, and starts it again.
func (v *volunteer) restart(ctx context.Context) error {
	if err := v.quit(ctx); err != nil {
		return err
	}
	return v.client.Start(ctx)
}

func (v *volunteer) quit(ctx context.Context) error {
	if err := v.do(ctx, "Exiting", "--quit"); err != nil {
		return err
	}
	return v.until(ctx, "the client to exit", func() bool { return !v.client.Running() })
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
	if err := v.until(ctx, "the task to run", func() bool { return v.ran(ctx) > 0 }); err != nil {
		return err
	}
	if err := v.do(ctx, "Suspending computation", "--set_run_mode", "never"); err != nil {
		return err
	}
	// The task stands still during all that may take long, so that it cannot end too soon.
	if err := v.until(ctx, "the task to pause", v.standsStill); err != nil {
		return err
	}
	if err := v.do(ctx, "Suspending network", "--set_network_mode", "never"); err != nil {
		return err
	}
	if err := v.do(ctx, "Resuming computation", "--set_run_mode", "auto"); err != nil {
		return err
	}
	if err := v.restart(ctx); err != nil {
		return err
	}
	v.Say("Restarted the client. The example program has no checkpoints, so its task starts over")
	if err := v.until(ctx, "the task to end", func() bool { return v.client.Field(ctx, "--get_tasks", "ready to report") == "yes" }); err != nil {
		return err
	}
	if err := v.do(ctx, "Resuming network", "--set_network_mode", "auto"); err != nil {
		return err
	}
	job, err := v.finish(ctx, id)
	if err == nil && (job.State != "done" || job.Levels[0].Failed > 0) {
		v.problem("the interrupted job ended in state %s with %d failed tasks", job.State, job.Levels[0].Failed)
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
// Each call has another input, so that no earlier result is reused.
func (v *volunteer) upload(ctx context.Context) error {
	var lines []byte
	for i := range 20_000 + len(v.jobs) { // with gaps between them, so that none are added up
		lines = fmt.Appendf(lines, "%d,%d,1,0\n", 2*i, 2*i+1)
	}
	id, err := v.fetch(ctx, "Finished upload", func() (task.JobID, error) { return v.submitSum(ctx, lines, 1) })
	if err != nil {
		return err
	}
	if _, err := v.finish(ctx, id); err != nil {
		return err
	}
	_, err = v.Command(ctx, "job", "fetch", id.String(), "--out", "large-"+id.String(), "--server", v.servers()) // it checks every digest
	return err
}

// submitSum submits a task that adds up lines of the example primes.
func (v *volunteer) submitSum(ctx context.Context, lines []byte, replicate int) (task.JobID, error) {
	const file = `project: examples
program: examples/primes/sum.wasm
inputs: [{path: 0000000000/stdout, file: lines.csv}]
split: {range: {to: 1, step: 1}}
check: {replicate: %d}
`
	if err := os.WriteFile(filepath.Join(v.Dir, "lines.csv"), lines, 0o644); err != nil {
		return task.JobID{}, err
	}
	return v.SubmitText(ctx, fmt.Sprintf(file, replicate))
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
	if v.Say("A task exceeded its work limit; tasks with errors in its job: %d", job.Levels[0].Errors); job.Levels[0].Errors != 1 {
		v.problem("the task that exceeded its limit did not fail")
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

// reattach detaches the client, and attaches it with v.key.
func (v *volunteer) reattach(ctx context.Context) error {
	if err := v.do(ctx, "Detaching", "--project", v.address(), "detach"); err != nil {
		return err
	}
	return v.do(ctx, "Scheduler request completed", "--project_attach", v.address(), v.key)
}

func (v *volunteer) attachAgain(ctx context.Context) error {
	before := v.client.Field(ctx, "--get_project_status", "host_total_credit")
	if err := v.reattach(ctx); err != nil {
		return err
	}
	hosts, err := v.Hosts()
	after := v.client.Field(ctx, "--get_project_status", "host_total_credit")
	if v.Say("The cluster has %d host. The host had %s cobblestones before, and now has %s", len(hosts), before, after); err == nil && (len(hosts) != 1 || strings.Trim(after, "0.") == "") {
		v.problem("the reattached client was not recognized as the same host")
	}
	return err
}

// useWeakKey attaches with the account's weak key and uploads a result. Such a host identifies itself by the
// cross_project_id that it was given, so the client must send that back, also after a restart.
func (v *volunteer) useWeakKey(ctx context.Context) error {
	info, err := v.Get(v.address() + "/am_get_info.php?account_key=" + v.key)
	if err != nil {
		return err
	}
	v.key = boinctest.Text(info, "weak_auth")
	if v.key == "" {
		return fmt.Errorf("the account has no weak key: %q", info)
	}
	v.Say("Attaching with the weak account key")
	for _, step := range []func(context.Context) error{v.reattach, v.restart, v.upload} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	sent, given := v.lastCrossProject("request"), v.lastCrossProject("reply")
	if given == "" || sent != given {
		v.problem("the client sent the cross_project_id %q, but was given %q", sent, given)
	}
	return nil
}

// lastCrossProject returns the cross_project_id in the client's last scheduler "request" or "reply", or "".
func (v *volunteer) lastCrossProject(message string) string {
	return boinctest.Text(v.file("sched_"+message+"_*.xml"), "cross_project_id")
}
