package trials

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/lab/boinctest"
	"github.com/sheafgrid/sheaf/lab/system"
	"github.com/sheafgrid/sheaf/task"
)

// firstCredit is the story up to the first credit.
func (s *boincStory) firstCredit() {
	s.begin()
	s.audit()
}

// begin attaches a client as it comes, and waits until it shows credit.
func (s *boincStory) begin() {
	id := s.submitPrimes(1, 2_000_000, 1, "1G")
	key := s.account("ada")
	s.Say("boinccmd --project_attach %s KEY", s.address())
	took := timed(func() {
		s.attach("boinc", s.address(), key)
		s.shown = 0
		s.until("the client to show credit", func() bool { return s.number(s.client, "--get_project_status", "user_total_credit") > 0 })
	})
	s.record("first_credit_s", took.Seconds(), "from the client's start until it shows credit")
	s.finish(id)
}

// volunteer does to a client what its owner may do.
func (s *boincStory) volunteer() {
	s.begin()
	s.interrupt()
	s.upload()
	s.exceedLimit()
	s.abort()
	s.audit() // a detach deletes the client's list of jobs
	s.attachAgain()
	s.useWeakKey()
}

// longTask is so many numbers that a task takes ten seconds or more.
const longTask = 3_000_000_000

// do runs boinccmd, and waits for a line in the client's log behind the one that was awaited last. The client may have got
// there by itself a moment before.
func (s *boincStory) do(awaited string, args ...string) {
	s.Say("boinccmd %s", strings.ReplaceAll(strings.Join(args, " "), s.key, "KEY"))
	get(s.client.Command(s.Context, args...))
	s.until(fmt.Sprintf("the client to log %q", awaited), func() bool {
		i := slices.IndexFunc(s.client.Lines()[s.read:], func(line string) bool { return strings.Contains(line, awaited) })
		s.read += i + 1
		return i >= 0
	})
}

// update has the client call the scheduler, and waits for a line in its log.
func (s *boincStory) update(awaited string) { s.do(awaited, "--project", s.address(), "update") }

// start submits a job of one task of primes, and waits until that runs.
func (s *boincStory) start(numbers uint64, work string) task.JobID {
	return s.fetch("Starting task", func() task.JobID { return s.submitPrimes(1, numbers, 1, work) })
}

// fetch has the client ask for a job as soon as it is submitted, and waits for a line about it.
func (s *boincStory) fetch(awaited string, submit func() task.JobID) task.JobID {
	s.read = len(s.client.Lines())
	id := submit()
	s.update(awaited)
	return id
}

// restart ends the client as its owner would, and starts it again.
func (s *boincStory) restart() {
	s.quit()
	must(s.client.Start(s.Context))
}

func (s *boincStory) quit() {
	s.do("Exiting", "--quit")
	s.until("the client to exit", func() bool { return !s.client.Running() })
}

// interrupt suspends a task, ends the client in the middle of it, and lets it finish without a network.
func (s *boincStory) interrupt() {
	id := s.start(longTask, "1000G")
	s.until("the task to run", func() bool { return s.number(s.client, "--get_tasks", "current CPU time") > 0 })
	s.do("Suspending computation", "--set_run_mode", "never")
	// The task stands still during all that may take long, so that it cannot end too soon.
	s.until("the task to pause", s.standsStill)
	s.do("Suspending network", "--set_network_mode", "never")
	s.do("Resuming computation", "--set_run_mode", "auto")
	s.restart()
	s.Say("Restarted the client. The example program has no checkpoints, so its task starts over")
	s.until("the task to end", func() bool { return s.client.Field(s.Context, "--get_tasks", "ready to report") == "yes" })
	s.do("Resuming network", "--set_network_mode", "auto")
	s.succeed(id)
}

// standsStill reports whether the client's tasks take next to no processor time for a second.
func (s *boincStory) standsStill() bool {
	tasks, err := system.Children(s.client.Cmd.Process.Pid)
	before := system.Ran(tasks)
	time.Sleep(time.Second)
	return err == nil && system.Ran(tasks)-before < 10*time.Millisecond
}

// upload runs a task that reads an input, and whose result is too large to travel with a scheduler request.
// Each call has another input, so that no earlier result is reused.
func (s *boincStory) upload() {
	var lines []byte
	for i := range 20_000 + len(s.jobs) { // with gaps between them, so that none are added up
		lines = fmt.Appendf(lines, "%d,%d,1,0\n", 2*i, 2*i+1)
	}
	id := s.fetch("Finished upload", func() task.JobID { return s.submitSum(lines, 1) })
	s.finish(id)
	s.ask("job", "fetch", id.String(), "--out", "large-"+id.String()) // it checks every digest
}

// submitSum submits a task that adds up lines of the example primes.
func (s *boincStory) submitSum(lines []byte, replicate int) task.JobID {
	const file = `project: examples
program: examples/primes/sum.wasm
inputs: [{path: 0000000000/stdout, file: lines.csv}]
split: {range: {to: 1, step: 1}}
check: {replicate: %d}
`
	s.write("lines.csv", lines)
	return s.submit(file, replicate)
}

// exceedLimit runs a task beyond its limit of work. That is a result, too.
func (s *boincStory) exceedLimit() {
	job := s.finish(s.start(longTask, "100M"))
	if job.Levels[0].Errors != 1 {
		s.problem("the task that exceeded its limit did not fail")
	}
}

// abort has the owner abort one task, and the publisher cancel the job of another.
func (s *boincStory) abort() {
	id := s.start(10*longTask, "10000G")
	s.do("aborted by user", "--task", s.address(), s.client.Field(s.Context, "--get_tasks", "name"), "abort")
	s.asPublisher("job", "cancel", id.String())
	s.update("Reporting") // it would back off for a minute
	s.finish(id)

	id = s.start(11*longTask, "10000G")
	s.Say("The publisher cancels the job")
	s.asPublisher("job", "cancel", id.String())
	s.finish(id)
}

// reattach detaches the client, and attaches it with s.key.
func (s *boincStory) reattach() {
	s.do("Detaching", "--project", s.address(), "detach")
	s.do("Scheduler request completed", "--project_attach", s.address(), s.key)
}

func (s *boincStory) attachAgain() {
	s.reattach()
	if len(get(s.Hosts())) != 1 || s.number(s.client, "--get_project_status", "host_total_credit") == 0 {
		s.problem("the reattached client was not recognized as the same host")
	}
}

// useWeakKey attaches with the account's weak key and uploads a result. Such a host identifies itself by the
// cross_project_id that it was given, so the client must send that back, also after a restart.
func (s *boincStory) useWeakKey() {
	info := get(s.Get(s.address() + "/am_get_info.php?account_key=" + s.key))
	s.key = boinctest.Text(info, "weak_auth")
	if s.key == "" {
		failf("the account has no weak key: %q", info)
	}
	s.Say("Attaching with the weak account key")
	s.reattach()
	s.restart()
	s.upload()
	sent := boinctest.Text(s.file("sched_request_*.xml"), "cross_project_id")
	given := boinctest.Text(s.file("sched_reply_*.xml"), "cross_project_id")
	if given == "" || sent != given {
		s.problem("the client sent the cross_project_id %q, but was given %q", sent, given)
	}
}
