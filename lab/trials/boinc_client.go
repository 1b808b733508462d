package trials

import (
	"bytes"
	"cmp"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/addons/boinc/gateway"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/lab/boinchost"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

type benchBOINCClientCommand struct {
	Story string `arg:"" enum:"attach,volunteer,profile,programs,primes,faults,kills,move" help:"Scenario to run: ${enum}."`
	Kills int    `help:"Number of kills in the kills scenario." default:"20" range:"1 to 100000" unit:"kills"`
	Seed  uint64 `help:"Random seed for timing and victims in the kills scenario; 0: use the clock." default:"0"`
}

// Help is printed below the flags.
func (*benchBOINCClientCommand) Help() string {
	return `Examples:

    sheaf-lab bench boinc-client volunteer
    sheaf-lab bench boinc-client kills --kills 200 --json

Starts three coordinators on this machine, and attaches BOINC's own client with boinccmd. Both programs must be installed (on Debian: apt install boinc-client). The client gets its own directory, and contacts no other machine.

    attach     from attaching to the first credit
    volunteer  the same; then suspend, resume, network off and on, quit and start
               in the middle of a task, an upload, a failing task, aborts, detach, attach,
               and a weak account key
    profile    the cluster's name, logo, contact and news, and a project's title
    programs   lines of a file, a large input, Python, a task that resumes after a restart,
               and a new version under a new key; Sheaf's client checks each result
    primes     the example primes, each task once by BOINC and once by Sheaf's client
    faults     the same while the leader is killed, and while a backup is restored
    kills      kills clients, applications and leaders, and counts what is lost
    move       the cluster takes over an old server's address, accounts, credit and program

Exit code 3 if a result is lost or credited twice, or if a root is wrong.`
}

// boincStory is a project with real clients.
type boincStory struct {
	boincProject
	clients []*boinchost.Host
	jobs    []protocol.JobView // that have ended

	// Of the first client, which stories treat as its owner would.
	client *boinchost.Host
	key    string
	shown  int // lines of its log that were printed; -1: none are
	read   int // lines of its log that lie before all that is awaited
}

// Run plays a story.
func (c *benchBOINCClientCommand) Run(a *terminal.Terminal) error { return conduct(a, c.play) }

func (c *benchBOINCClientCommand) play(t *trial) {
	t.exitCode = terminal.ExitInvalid
	s := &boincStory{boincProject: t.newBOINCProject(c.Story != "move"), shown: -1}
	stories := map[string]func(){
		"attach": s.firstCredit, "volunteer": s.volunteer, "profile": s.profile, "programs": s.programs, "move": s.move,
		"primes": func() { s.primes(false) },
		"faults": func() { s.primes(true) },
		"kills":  func() { s.kills(c.Kills, cmp.Or(c.Seed, uint64(time.Now().UnixNano()))) },
	}
	err := attempt(stories[c.Story])
	if err != nil && s.client != nil {
		err = s.Explain(s.client.Process, err)
	}
	must(err)
}

// attach starts a client and attaches it to an account at an address.
func (s *boincStory) attach(name, address, key string, flags ...string) {
	b := get(boinchost.Add(s.Context, s.Cluster, name, flags...))
	s.clients = append(s.clients, b)
	if s.client == nil {
		s.client = b
		s.key = key
	}
	get(b.Command(s.Context, "--project_attach", address, key))
}

// boincPatience is how long anything may take. BOINC's client backs off for minutes after a few failures.
const boincPatience = 10 * time.Minute

// until waits until something holds, and meanwhile prints the first client's log if that is wanted.
func (s *boincStory) until(what string, holds func() bool) {
	defer s.showLog()
	must(s.WaitFor(s.Context, boincPatience, what, func() bool {
		s.showLog()
		if holds() {
			return true
		}
		time.Sleep(300 * time.Millisecond) // asking costs a process
		return false
	}))
}

var dullLine = regexp.MustCompile(`\[sched_op\]|\[---\]|Project requested delay|^\S*$|^[^0-9]`)

func (s *boincStory) showLog() {
	if s.shown < 0 {
		return
	}
	lines := s.client.Lines()
	for _, line := range lines[s.shown:] {
		if !dullLine.MatchString(line) || strings.Contains(line, "ing network") || strings.Contains(line, "ing computation") {
			s.Say("    %s", line)
		}
	}
	s.shown = len(lines)
}

// finish waits until a job has ended, and the clients know it. The job will be audited.
func (s *boincStory) finish(id task.JobID) (job protocol.JobView) {
	if err := attempt(func() { s.until("job "+id.String()+" to finish", func() bool { return s.hasEnded(id, &job) }) }); err != nil {
		failf("%w (%s)", err, job.WaitsFor)
	}
	s.until("the clients to have no tasks left", func() bool { return len(s.held()) == 0 })
	s.jobs = append(s.jobs, job)
	return job
}

// succeed is finish for a job in which no task may fail.
func (s *boincStory) succeed(id task.JobID) {
	if job := s.finish(id); job.State != "done" || job.Levels[0].Failed > 0 {
		s.problem("job %s ended in state %s with %d failed tasks", id, job.State, job.Levels[0].Failed)
	}
}

// joined waits until the cluster knows all clients, and so they know all coordinators.
func (s *boincStory) joined() {
	s.until("all clients to contact the cluster", func() bool {
		hosts, err := s.Hosts()
		return err == nil && len(hosts) >= len(s.Clients)
	})
}

// held are the names of the jobs that the clients have.
func (s *boincStory) held() (names []string) {
	for _, b := range s.clients {
		names = append(names, b.Fields(s.Context, "--get_tasks", "name")...)
	}
	return names
}

// delivered are the names of the jobs that the clients were told have arrived.
func (s *boincStory) delivered() (names []string) {
	for _, b := range s.clients {
		names = append(names, b.Delivered()...)
	}
	return names
}

// number returns a numeric field of what boinccmd shows, or 0.
func (s *boincStory) number(b *boinchost.Host, question, field string) float64 {
	n, _ := strconv.ParseFloat(b.Field(s.Context, question, field), 64)
	return n
}

// audit holds what the clients were told against all jobs that have ended, and checks that hosts have the credit of their
// attempts. The results of the forgiven jobs may be missing.
func (s *boincStory) audit(forgiven ...string) {
	equal, _, err := s.SameState(s.Context) // first, since any of them may answer what follows
	must(err)
	if !equal {
		s.problem("the coordinators' states differ")
	}
	attempts, results := get(s.Attempts(s.jobs...)), 0
	for _, name := range s.delivered() {
		for _, id := range gateway.AttemptsOf(name) {
			if state := attempts[id].State; state == "valid" {
				results++
			} else if !slices.Contains(forgiven, name) {
				s.problem("%s was delivered, but attempt %d is in state %q", name, id, state)
			}
		}
	}
	s.record("results", results, "of BOINC's clients were acknowledged, and are valid")
	for _, job := range s.jobs {
		_, twice, err := s.Audit(job)
		must(err)
		for _, text := range twice {
			s.problem("%s", text)
		}
	}
	owed := map[task.Key]int64{}
	for _, a := range attempts {
		owed[a.Host] += a.Credit
	}
	for _, h := range get(s.Hosts()) {
		if h.Credit != owed[h.Host] {
			s.problem("host %s has %d credits, but its results are worth %d", h.Name, h.Credit, owed[h.Host])
		}
	}
}

// primes has two BOINC clients of one account and a client of Sheaf's compute the example, which wants each task from
// two accounts.
func (s *boincStory) primes(faults bool) {
	id := s.submitFile("examples/primes")
	key := s.account("ada")
	s.attach("boinc-1", s.address(), key, impatient...)
	s.attach("boinc-2", s.address(), key, impatient...)
	s.addVolunteer("sheaf-1")
	s.Say("Running the primes example on two BOINC clients and one Sheaf client")
	var forgiven []string
	if faults {
		forgiven = s.disasters(id)
	}
	job := s.finish(id)
	s.showPrimes(job)
	attempts := get(s.Attempts(job))
	for _, name := range s.delivered() { // one of an account's machines may take over from the other, whose result is then not needed
		if slices.ContainsFunc(gateway.AttemptsOf(name), func(id task.AttemptID) bool { return attempts[id].State == "expired" }) {
			forgiven = append(forgiven, name)
		}
	}
	s.audit(forgiven...)
}

// impatient makes a client begin at once, and back off for seconds, not for minutes or hours, when no coordinator answers.
var impatient = []string{"--skip_cpu_benchmarks", "--sched_retry_delay_min", "5", "--sched_retry_delay_max", "10", "--pers_retry_delay_min", "5", "--pers_retry_delay_max", "10"}

func (s *boincStory) showPrimes(job protocol.JobView) {
	s.ask("job", "fetch", job.Job.String(), "--out", "results")
	s.sheaf("verify", "results")
	sum := get(os.ReadFile(s.path("results/reduced/stdout")))
	var native, all uint64
	for _, h := range get(s.Hosts()) {
		all += h.Valid
		if h.Name == "sheaf-1" {
			native += h.Valid
		}
	}
	s.Say("Valid results: %d by BOINC's clients, %d by Sheaf's. Output: %s", all-native, native, bytes.TrimSpace(sum))
	s.record("root", job.ResultRoot, "")
	readme := get(os.ReadFile(s.path("examples/primes/README.md")))
	if !strings.Contains(string(readme), job.ResultRoot.String()) || all != 2*native {
		s.problem("expected the result root listed in examples/primes/README.md, and half of the results from each kind of client")
	}
}
