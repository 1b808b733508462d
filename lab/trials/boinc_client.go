package trials

import (
	"context"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/addons/boinc/gateway"
	"github.com/sheafgrid/sheaf/examples"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/lab/boinchost"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

type benchBOINCClientCommand struct {
	Story string `arg:"" enum:"attach,volunteer,profile,programs,primes,faults,kills,move" help:"Scenario to run: ${enum}."`
	Kills int    `help:"Number of kills in the kills scenario." default:"20"`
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

// boincClientResult is the last line of --json.
type boincClientResult struct {
	OK            bool           `json:"ok"`
	Story         string         `json:"story"`
	FirstCredit   float64        `json:"first_credit_s,omitempty"` // from boinccmd --project_attach until the client shows it
	Results       int            `json:"results"`                  // of BOINC's clients, acknowledged
	Lost          int            `json:"lost"`
	CreditedTwice int            `json:"credited_twice"`
	Root          task.Digest    `json:"root,omitzero"`
	Kills         map[string]int `json:"kills,omitempty"`
	Seed          uint64         `json:"seed,omitempty"`
	Seconds       float64        `json:"seconds"`
	Problems      []string       `json:"problems,omitempty"`
}

// boincStory is a project with real clients.
type boincStory struct {
	*boincProject
	clients []*boinchost.Host
	shown   int // lines of the first client's log that were printed; -1: none are
	result  boincClientResult
}

// Run plays a story.
func (c *benchBOINCClientCommand) Run(a *terminal.Terminal) error {
	if err := terminal.InRange("--kills", int64(c.Kills), 1, 100_000, "kills"); err != nil {
		return err
	}
	if c.Seed == 0 {
		c.Seed = uint64(time.Now().UnixNano())
	}
	p, done, err := startBOINCProject(a, c.Story != "move")
	if err != nil {
		return err
	}
	defer done()
	s, began := &boincStory{boincProject: p, shown: -1, result: boincClientResult{Story: c.Story}}, time.Now()
	err = map[string]func(context.Context) error{
		"attach": s.firstCredit, "volunteer": s.volunteer, "profile": s.profile, "programs": s.programs, "move": s.move,
		"primes": func(ctx context.Context) error { return s.primes(ctx, false) },
		"faults": func(ctx context.Context) error { return s.primes(ctx, true) },
		"kills": func(ctx context.Context) error {
			s.result.Seed = c.Seed
			return s.kills(ctx, c.Kills, rand.New(rand.NewPCG(c.Seed, 1)))
		},
	}[c.Story](a.Context)
	if err != nil && len(s.clients) > 0 {
		err = s.Explain(s.clients[0].Process, err)
	}
	if err != nil {
		return err
	}
	r := &s.result
	r.OK, r.Seconds = len(r.Problems) == 0, time.Since(began).Round(100*time.Millisecond).Seconds()
	a.Print(r)
	a.Say("Results from BOINC clients: %d acknowledged, %d lost, %d credited twice. It took %s.",
		r.Results, r.Lost, r.CreditedTwice, quantity.DurationText(time.Since(began)))
	if !r.OK {
		return terminal.Told(terminal.ExitInvalid)
	}
	return nil
}

func (s *boincStory) problem(format string, args ...any) {
	s.result.Problems = append(s.result.Problems, fmt.Sprintf(format, args...))
	s.Say("PROBLEM: "+format, args...)
}

// attach starts a client and attaches it to an account.
func (s *boincStory) attach(ctx context.Context, name, key string, flags ...string) (*boinchost.Host, error) {
	b, err := boinchost.Add(ctx, s.Cluster, name, flags...)
	if err != nil {
		return nil, err
	}
	s.clients = append(s.clients, b)
	_, err = b.Command(ctx, "--project_attach", s.address(), key)
	return b, err
}

// boincPatience is how long anything may take. BOINC's client backs off for minutes after a few failures.
const boincPatience = 10 * time.Minute

// until waits until something holds, and meanwhile prints the first client's log if that is wanted.
func (s *boincStory) until(ctx context.Context, what string, holds func() bool) error {
	defer s.showLog()
	return s.WaitFor(ctx, boincPatience, what, func() bool {
		s.showLog()
		if holds() {
			return true
		}
		time.Sleep(300 * time.Millisecond) // asking costs a process
		return false
	})
}

var dullLine = regexp.MustCompile(`\[sched_op\]|\[---\]|Project requested delay|^\S*$|^[^0-9]`)

func (s *boincStory) showLog() {
	if s.shown < 0 {
		return
	}
	lines := s.clients[0].Lines()
	for _, line := range lines[s.shown:] {
		if !dullLine.MatchString(line) || strings.Contains(line, "ing network") || strings.Contains(line, "ing computation") {
			s.Say("    %s", line)
		}
	}
	s.shown = len(lines)
}

// ended waits until a job has ended, and the clients know it.
func (s *boincStory) ended(ctx context.Context, id task.JobID) (job protocol.JobView, err error) {
	err = s.until(ctx, "job "+id.String()+" to finish", func() bool { return s.hasEnded(id, &job) })
	if err != nil {
		return job, fmt.Errorf("%w (%s)", err, job.WaitsFor)
	}
	return job, s.until(ctx, "the clients to have no tasks left", func() bool { return len(s.held(ctx)) == 0 })
}

// joined waits until the cluster knows all clients, and so they know all coordinators.
func (s *boincStory) joined(ctx context.Context) error {
	return s.until(ctx, "all clients to contact the cluster", func() bool {
		hosts, err := s.Hosts()
		return err == nil && len(hosts) >= len(s.Clients)
	})
}

// held are the names of the jobs that the clients have.
func (s *boincStory) held(ctx context.Context) (names []string) {
	for _, b := range s.clients {
		names = append(names, b.Fields(ctx, "--get_tasks", "name")...)
	}
	return names
}

// audit holds what the clients were told against all jobs that they worked for. The results of the forgiven jobs
// may be missing.
func (s *boincStory) audit(ctx context.Context, forgiven []string, jobs ...protocol.JobView) error {
	if equal, _, err := s.SameState(ctx); err != nil { // first, since any of them may answer what follows
		return err
	} else if !equal {
		s.problem("the coordinators' states differ")
	}
	have, err := s.Attempts(jobs...)
	if err != nil {
		return err
	}
	for _, b := range s.clients {
		for _, name := range b.Delivered() {
			for _, id := range gateway.AttemptsOf(name) {
				if have[id].State == "valid" {
					s.result.Results++
				} else if !slices.Contains(forgiven, name) {
					s.result.Results++
					s.result.Lost++
					s.problem("%s delivered %s, but attempt %d is in state %q", b.Name, name, id, have[id].State)
				}
			}
		}
	}
	for _, job := range jobs {
		_, twice, err := s.Audit(job)
		if err != nil {
			return err
		}
		for _, text := range twice {
			s.result.CreditedTwice++
			s.problem("%s", text)
		}
	}
	return s.balance(have)
}

// balance checks that hosts have the credit of their attempts, and no more.
func (s *boincStory) balance(attempts map[task.AttemptID]protocol.AttemptView) error {
	owed := map[task.Key]int64{}
	for _, a := range attempts {
		owed[a.Host] += a.Credit
	}
	hosts, err := s.Hosts()
	for _, h := range hosts {
		if h.Credit != owed[h.Host] {
			s.problem("host %s has %d credits, but its results are worth %d", h.Name, h.Credit, owed[h.Host])
		}
	}
	return err
}

// primes has two BOINC clients of one account and a client of Sheaf's compute the example, which wants each task from
// two accounts.
func (s *boincStory) primes(ctx context.Context, faults bool) error {
	id, err := s.SubmitJob(ctx, "examples/primes", "publisher.key")
	if err != nil {
		return err
	}
	key, err := boinchost.Account(s.Context, s.Cluster, "ada")
	if err != nil {
		return err
	}
	for _, name := range []string{"boinc-1", "boinc-2"} {
		if _, err := s.attach(ctx, name, key, impatient...); err != nil {
			return err
		}
	}
	if _, err := s.AddClient("sheaf-1", "--cores", "1"); err != nil {
		return err
	}
	s.Say("Running the primes example on two BOINC clients and one Sheaf client")
	var forgiven []string
	if faults {
		if forgiven, err = s.disasters(ctx, id); err != nil {
			return err
		}
	}
	job, err := s.ended(ctx, id)
	if err != nil {
		return err
	}
	if err := s.showPrimes(ctx, job); err != nil {
		return err
	}
	have, err := s.Attempts(job)
	if err != nil {
		return err
	}
	for _, b := range s.clients { // one of an account's machines may take over from the other, whose result is then not needed
		for _, name := range b.Delivered() {
			if slices.ContainsFunc(gateway.AttemptsOf(name), func(id task.AttemptID) bool { return have[id].State == "expired" }) {
				forgiven = append(forgiven, name)
			}
		}
	}
	return s.audit(ctx, forgiven, job)
}

// impatient makes a client begin at once, and back off for seconds, not for minutes or hours, when no coordinator answers.
var impatient = []string{"--skip_cpu_benchmarks", "--sched_retry_delay_min", "5", "--sched_retry_delay_max", "10", "--pers_retry_delay_min", "5", "--pers_retry_delay_max", "10"}

func (s *boincStory) showPrimes(ctx context.Context, job protocol.JobView) error {
	if _, err := s.Command(ctx, "job", "fetch", job.Job.String(), "--out", "results", "--server", s.servers()); err != nil {
		return err
	}
	if _, err := s.Command(ctx, "verify", "results"); err != nil {
		return err
	}
	sum, err := os.ReadFile(filepath.Join(s.Dir, "results", "reduced", "stdout"))
	if err != nil {
		return err
	}
	readme, err := fs.ReadFile(examples.Files(), "primes/README.md")
	if err != nil {
		return err
	}
	hosts, err := s.Hosts()
	var native, all uint64
	for _, h := range hosts {
		if all += h.Valid; h.Name == "sheaf-1" {
			native += h.Valid
		}
	}
	s.Say("Valid results: %d by BOINC's clients, %d by Sheaf's. Output: %s", all-native, native, strings.TrimSpace(string(sum)))
	s.Say("Root: %s", job.ResultRoot)
	if s.result.Root = job.ResultRoot; !strings.Contains(string(readme), job.ResultRoot.String()) || all != 2*native {
		s.problem("expected the result root listed in examples/primes/README.md, and half of the results from each kind of client")
	}
	return err
}
