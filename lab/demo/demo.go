// Package demo is the command sheaf demo: a cluster at work, with a liar, a lost volunteer and a lost leader.
package demo

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/sheafgrid/sheaf/examples"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/lab/processes"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

type Command struct {
	Keep bool   `help:"Leave the cluster running afterwards, and show how to join it."`
	Dir  string `help:"Directory for the demo's files. Default: a temporary directory, removed at the end." placeholder:"DIR" type:"path"`
}

// Help is printed below the flags.
func (*Command) Help() string {
	return `Example:

    sheaf demo

It starts three coordinators and five volunteers as local processes, using the same commands that you would type. One volunteer lies about half of its tasks. One is killed in the middle of a task and does not come back. The job is real: it trains small neural networks on handwritten digits over a grid of settings, and ranks them. Partway through, the leader is killed with SIGKILL. The publisher certifies the results with a secret sample. At the end every result is recomputed here and compared.

Exit code 0 if all checks passed; otherwise 3.`
}

// The volunteers of the demo. Their order decides who lies and who is lost.
var demoVolunteers = []string{"ash", "birch", "cedar", "elm", "fir"}

const (
	demoLiar = "cedar" // returns wrong results for half of its tasks
	demoLost = "fir"   // is killed in the middle of a task, for good
)

// demoResult is the last line of --json.
type demoResult struct {
	OK            bool               `json:"ok"`
	Tasks         uint64             `json:"tasks"`
	Attempts      uint64             `json:"attempts"`
	WrongReturned uint64             `json:"wrong_returned"`
	WrongAccepted int                `json:"wrong_accepted"` // found by recomputing every task here
	LiarsCaught   []string           `json:"liars_caught"`
	LeaderKilled  string             `json:"leader_killed"`
	LeaderlessMS  int64              `json:"leaderless_ms"`
	VolunteerLost string             `json:"volunteer_lost"`
	ReportsLost   int                `json:"reports_lost"`
	CreditedTwice int                `json:"credited_twice"`
	StatesEqual   bool               `json:"states_equal"`
	Verified      bool               `json:"verified"`
	Sample        protocol.Statement `json:"sample"`
	BestAccuracy  float64            `json:"best_accuracy"`
	Best          []string           `json:"best"` // the five best settings, as the reduction ranked them
	Seconds       float64            `json:"seconds"`
	Job           task.JobID         `json:"job"`
	Root          task.Digest        `json:"root"`
	Problems      []string           `json:"problems,omitempty"`
	Dir           string             `json:"dir,omitempty"`
}

// demo is one run of the demo.
type demo struct {
	*terminal.Terminal
	*processes.Cluster
	screen *demoScreen
	result demoResult
	began  time.Time
}

// Run runs the demo.
func (c *Command) Run(a *terminal.Terminal) error {
	dir, remove, err := c.folder()
	if err != nil {
		return err
	}
	f, err := processes.New(dir)
	if err != nil {
		if remove {
			err = errors.Join(err, fsutil.RemoveAll(dir))
		}
		return err
	}
	f.Tethered = true
	d := &demo{Terminal: a, Cluster: f, screen: newDemoScreen(a), began: time.Now()}
	keep := c.Keep
	defer func() {
		if keep {
			return
		}
		d.Stop()
		if remove {
			if err := fsutil.RemoveAll(dir); err != nil {
				fmt.Fprintf(a.Stderr, "sheaf: %v\n", err)
			}
		}
	}()
	if err := d.story(a.Context); err != nil {
		keep = false
		d.screen.end()
		if a.Context.Err() != nil {
			return a.Context.Err()
		}
		return err
	}
	d.report()
	if keep {
		d.result.Dir = dir
		if err := d.bringBack(); err != nil {
			return err
		}
		d.Untether()
		d.sayHowToJoin()
	}
	if a.JSON {
		a.Print(d.result)
	}
	if !d.result.OK {
		return terminal.Told(terminal.ExitInvalid)
	}
	return nil
}

// folder is where everything goes, and whether to remove it.
func (c *Command) folder() (dir string, remove bool, err error) {
	if c.Dir == "" {
		dir, err = os.MkdirTemp("", "sheaf-demo-")
		return dir, !c.Keep, err
	}
	if entries, err := os.ReadDir(c.Dir); err == nil && len(entries) > 0 {
		return "", false, fmt.Errorf("directory %s is not empty; choose another one with --dir", c.Dir)
	}
	return c.Dir, false, os.MkdirAll(c.Dir, 0o755)
}

// story is what happens, in order.
func (d *demo) story(ctx context.Context) error {
	if err := d.startEverything(ctx); err != nil {
		return err
	}
	if err := d.submitJob(ctx); err != nil {
		return err
	}
	g, running := errgroup.WithContext(ctx)
	g.Go(func() error { return d.watch(running) })
	g.Go(func() error { return d.causeTrouble(running) })
	if err := g.Wait(); err != nil {
		return err
	}
	d.screen.end()
	return d.check(ctx)
}

// watch waits for the job as its publisher would, which makes this machine the job's referee.
func (d *demo) watch(ctx context.Context) error {
	_, err := d.Command(ctx, "job", "watch", d.result.Job.String(), "--json", "--server", strings.Join(d.URLs(), ","), "--account", d.publisherKey())
	return err
}

// causeTrouble kills a volunteer and the leader, and then follows the job to its end.
func (d *demo) causeTrouble(ctx context.Context) error {
	if err := d.loseVolunteer(ctx); err != nil {
		return err
	}
	if err := d.loseLeader(ctx); err != nil {
		return err
	}
	return d.await(ctx, func(s jobStanding) bool { return s.State != "running" })
}

func (d *demo) startEverything(ctx context.Context) error {
	d.screen.event("Starting three coordinators")
	if err := d.AddCoordinators(ctx, 3, "--timing", "lan"); err != nil {
		return err
	}
	lead := d.Leader()
	if lead == nil {
		return errors.New("the cluster has no leader")
	}
	d.screen.event("The cluster is up: n1, n2, n3; %s is the leader. Status page: %s", lead.Name, d.Coordinators[0].URL)
	for _, name := range demoVolunteers {
		flags := []string{"--cores", "1"}
		if name == demoLiar {
			flags = append(flags, "--lie", "50")
		}
		_, err := d.Command(ctx, "client", "set", "on_battery=yes", "metered=yes", "cores_in_use=any", "celsius=any", "--data", filepath.Join(d.Dir, name))
		if err != nil {
			return err
		}
		if _, err := d.AddClient(name, flags...); err != nil {
			return err
		}
	}
	if err := d.WaitFor(ctx, 30*time.Second, "five volunteers to enrol", func() bool {
		v, err := d.View(d.Coordinators[0].URL)
		return err == nil && v.Hosts == len(demoVolunteers)
	}); err != nil {
		return d.Explain(d.Clients[0], err)
	}
	d.screen.event("Five volunteers have joined: ash, birch, cedar, elm and fir. Cedar will lie about half of its tasks")
	return nil
}

func (d *demo) submitJob(ctx context.Context) error {
	if err := os.CopyFS(filepath.Join(d.Dir, "examples"), examples.Files()); err != nil {
		return fmt.Errorf("writing the example: %w", err)
	}
	if err := shortenDeadline(filepath.Join(d.Dir, "examples", "digits", publisher.JobFileName)); err != nil {
		return err
	}
	if err := d.createProject(ctx); err != nil {
		return err
	}
	last, err := d.Command(ctx, "job", "submit", filepath.Join(d.Dir, "examples", "digits"), "--json",
		"--server", d.Coordinators[1].URL, "--account", d.publisherKey())
	if err != nil {
		return err
	}
	var submitted struct {
		Job   task.JobID `json:"job"`
		Tasks uint64     `json:"tasks"`
	}
	if err := json.Unmarshal(last, &submitted); err != nil {
		return fmt.Errorf("job submit printed %q: %w", last, err)
	}
	d.result.Job, d.result.Tasks = submitted.Job, submitted.Tasks
	d.screen.event("Submitted the job digits: %d neural networks to train, each by two volunteers", submitted.Tasks)
	d.screen.event("The publisher waits: its machine settles disputes, and recomputes a secret sample")
	return nil
}

// shortenDeadline lets a lost volunteer's tasks go elsewhere within seconds:
// the example gives volunteers half an hour, which nobody wants to watch.
func shortenDeadline(jobFile string) error {
	b, err := os.ReadFile(jobFile)
	if err != nil {
		return err
	}
	limits := regexp.MustCompile(`wall: \w+, deadline: \w+`)
	if !limits.Match(b) {
		return fmt.Errorf("%s: cannot find the limits that the demo expects", jobFile)
	}
	return os.WriteFile(jobFile, limits.ReplaceAll(b, []byte("wall: 12s, deadline: 12s")), 0o644)
}

func (d *demo) publisherKey() string { return filepath.Join(d.Dir, "publisher.key") }

// loseVolunteer kills a volunteer while a child process of its computes.
func (d *demo) loseVolunteer(ctx context.Context) error {
	var lost *processes.Process
	for _, p := range d.Clients {
		if p.Name == demoLost {
			lost = p
		}
	}
	if err := d.await(ctx, func(s jobStanding) bool { return s.Returned >= d.result.Tasks/6 }); err != nil {
		return err
	}
	busy := func() bool { return childRuns(lost.Cmd.Process.Pid) }
	if err := d.WaitFor(ctx, 20*time.Second, demoLost+" to be in the middle of a task", busy); err != nil {
		return err
	}
	lost.Kill()
	d.result.VolunteerLost = demoLost
	d.screen.event("Killed the volunteer %s in the middle of a task; it will not come back", demoLost)
	return nil
}

// loseLeader kills the leading coordinator, measures how long the cluster is
// without one, and starts it again as a supervisor would.
func (d *demo) loseLeader(ctx context.Context) error {
	if err := d.await(ctx, func(s jobStanding) bool { return s.Accepted >= d.result.Tasks/3 }); err != nil {
		return err
	}
	lead := d.Leader()
	if lead == nil {
		return errors.New("the cluster has no leader")
	}
	lead.Kill()
	killed := time.Now()
	d.result.LeaderKilled = lead.Name
	d.screen.event("Killed the leader, coordinator %s, with SIGKILL", lead.Name)
	var next *processes.Process
	if err := d.WaitFor(ctx, 30*time.Second, "a new leader to be elected", func() bool {
		next = d.Leader()
		return next != nil
	}); err != nil {
		return err
	}
	leaderless := time.Since(killed)
	d.result.LeaderlessMS = leaderless.Milliseconds()
	d.screen.event("%s became the leader after %s", next.Name, quantity.DurationText(leaderless))
	if err := d.Start(lead); err != nil {
		return err
	}
	d.screen.event("%s was restarted and is catching up", lead.Name)
	return nil
}

// childRuns reports whether a process has a child. Where that cannot be known
// any moment is as good as another.
func childRuns(pid int) bool {
	if runtime.GOOS != "linux" {
		return true
	}
	children, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", pid))
	if err != nil {
		return true
	}
	for _, file := range children {
		if b, err := os.ReadFile(file); err == nil && len(b) > 0 {
			return true
		}
	}
	return false
}

// bringBack starts the honest volunteers again, which were stopped to compare
// the coordinators in peace.
func (d *demo) bringBack() error {
	for _, p := range d.Clients {
		if p.Name != demoLiar && p.Name != demoLost {
			if err := d.Start(p); err != nil {
				return err
			}
		}
	}
	return nil
}

func (d *demo) sayHowToJoin() {
	url := d.Coordinators[0].URL
	d.Say("")
	d.Say("The cluster is still running, with ash, birch and elm. Its files are in %s.", d.Dir)
	d.Say("  Status page:   %s", url)
	d.Say("  Volunteer:     sheaf client --join %s --allow all", url)
	d.Say("  Submit a job:  sheaf job submit %s --server %s --account %s --watch", terminal.ShellWord(filepath.Join(d.Dir, "examples", "primes")), url, terminal.ShellWord(d.publisherKey()))
	d.Say("  Stop it with:  %s", d.KillCommand())
}
