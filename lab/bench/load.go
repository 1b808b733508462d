package bench

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	crand "crypto/rand"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"strconv"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/lab/loadgen"
	"github.com/sheafgrid/sheaf/lab/processes"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/account"
	"github.com/sheafgrid/sheaf/task"
)

// LoadFlags describe a cluster and the volunteers that are simulated for it.
type LoadFlags struct {
	Nodes     int    `help:"Number of coordinators." default:"3"`
	Replicate int    `help:"Number of hosts that compute each task." default:"2"`
	Hosts     int    `help:"Number of simulated hosts, each with its own account." default:"512"`
	Dir       string `help:"Directory on the disk to measure; data goes into a new subdirectory. Default: the system's temporary directory." type:"path" placeholder:"DIR"`
}

func (f *LoadFlags) check(batch int) error {
	return errors.Join(
		terminal.InRange("--nodes", int64(f.Nodes), 1, 9, "coordinators"),
		terminal.InRange("--replicate", int64(f.Replicate), 1, task.MaxReplicate, "hosts per task"),
		terminal.InRange("--hosts", int64(f.Hosts), int64(f.Replicate), loadgen.MaxHosts, "hosts"),
		terminal.InRange("--batch", int64(batch), 1, loadgen.MaxBatch, "tasks per exchange"),
	)
}

// LoadedCluster is a cluster of real coordinators under the load of simulated
// hosts.
type LoadedCluster struct {
	*terminal.Terminal
	*processes.Cluster
	Flags LoadFlags
	batch int
	// How many projects have a job, and how many regions hosts declare; 0: one, and none.
	projects, regions int
	Tasks             uint64 // of each job
	outputSize        int    // of each task, in bytes
	uploadToLeader    bool
	private           bool // the jobs are, until Settle publishes them

	NodeFlags []string // further flags for each coordinator

	Load      *loadgen.Load
	Jobs      []task.JobID  // one of each project
	spec      *task.JobSpec // of all of them
	Publisher ed25519.PrivateKey
	ID        task.ClusterID
	Opened    task.Millis // cluster time when the hosts enrolled

	Account  Accounting
	Problems []string
}

// Accounting is what became of every task, as the last line of --json says it.
type Accounting struct {
	Validated uint64            `json:"validated"` // tasks, in the whole run
	Reports   uint64            `json:"reports"`   // that hosts were told are accepted
	Lost      uint64            `json:"lost"`
	Twice     uint64            `json:"twice"`   // credited twice
	Unknown   uint64            `json:"unknown"` // results that nobody was told were accepted
	Wrong     uint64            `json:"wrong"`   // results that are not what was reported
	Extra     uint64            `json:"extra_attempts"`
	Repeated  uint64            `json:"repeated_requests"`
	Others    map[string]uint64 `json:"other_acks"` // reports that were not accepted
	Verified  int               `json:"verified_outputs"`
	Equal     bool              `json:"states_equal"`
}

// NewLoadedCluster makes the folder and the cluster. Its second result undoes that.
func NewLoadedCluster(a *terminal.Terminal, flags LoadFlags, batch int) (*LoadedCluster, func(), error) {
	if err := flags.check(batch); err != nil {
		return nil, nil, err
	}
	f, remove, err := processes.Temporary(a, flags.Dir, "sheaf-load-")
	if err != nil {
		return nil, nil, err
	}
	return &LoadedCluster{Terminal: a, Cluster: f, Flags: flags, batch: batch, Tasks: LoadTasks, outputSize: loadgen.DefaultOutputSize}, remove, nil
}

// Prepare starts the coordinators, submits the jobs and enrols the hosts.
func (b *LoadedCluster) Prepare(ctx context.Context) error {
	// Hosts that answer at once take a tenth of the CPU. On more processors than that needs they
	// wake each other's threads, and hold up the coordinators beside them.
	runtime.GOMAXPROCS(max(1, runtime.NumCPU()/2))
	b.Say("Starting %s and enrolling %s", terminal.Plural(b.Flags.Nodes, "coordinator"), terminal.Plural(b.Flags.Hosts, "simulated host"))
	if err := b.AddCoordinators(ctx, b.Flags.Nodes, b.NodeFlags...); err != nil {
		return err
	}
	if err := b.Submit(ctx); err != nil {
		return err
	}
	return b.Enrol(ctx)
}

// Enrol makes the simulated hosts known to the cluster.
func (b *LoadedCluster) Enrol(ctx context.Context) error {
	v, err := b.Cluster.View(b.Coordinators[0].URL)
	if err != nil {
		return err
	}
	b.ID = v.Cluster
	b.Opened = v.Time
	cfg := loadgen.Config{
		Cluster: v.Cluster, Opened: v.Time, Hosts: b.Flags.Hosts, Batch: b.batch, Replicate: b.Flags.Replicate, Jobs: b.Jobs, Tasks: b.Tasks, Random: crand.Reader,
		OutputSize: func(task.Digest) int { return b.outputSize }, UploadToLeader: b.uploadToLeader,
	}
	for i := 0; len(cfg.Regions) < b.regions; i++ {
		if r := task.Region([]byte{'A' + byte(i/26), 'A' + byte(i%26)}); r.Check() == nil { // most pairs of letters are no country
			cfg.Regions = append(cfg.Regions, r)
		}
	}
	for _, p := range b.Coordinators {
		cfg.Nodes = append(cfg.Nodes, loadgen.Node{Name: task.NodeID(p.Name), Address: strings.TrimPrefix(p.URL, "http://")})
	}
	if b.Load, err = loadgen.New(cfg); err != nil {
		return err
	}
	return b.Load.Enrol(ctx)
}

// fetch reads from whichever coordinator answers: a busy machine can make them choose a new
// leader, which takes seconds.
func (b *LoadedCluster) fetch(ctx context.Context, path string) (body []byte, err error) {
	if waited := b.WaitFor(ctx, 20*time.Second, "an answer", func() bool {
		for _, p := range b.Coordinators {
			body, err = b.Get(p.URL + path)
			if err == nil {
				return true
			}
		}
		return false
	}); waited != nil {
		return nil, cmp.Or(err, waited)
	}
	return body, nil
}

// validated is how many tasks have an accepted result. A coordinator tells that to
// callers on its own machine.
func (b *LoadedCluster) validated(url string) (uint64, error) {
	body, err := b.Get(url + "/metrics")
	if err != nil {
		return 0, err
	}
	_, after, ok := strings.Cut(string(body), `sheaf_verdicts_total{verdict="accepted"} `)
	line, _, _ := strings.Cut(after, "\n")
	n, err := strconv.ParseFloat(line, 64)
	if !ok || err != nil {
		return 0, fmt.Errorf("%s: the metric for validated tasks is missing", url)
	}
	return uint64(n), nil
}

// drainLimit is enough for a chunk of tasks on a very slow disk.
const drainLimit = 10 * time.Minute

// Settle drains the load, waits until everything is released, and accounts for
// every task.
func (b *LoadedCluster) Settle(ctx context.Context) error {
	if all := b.Tasks * uint64(len(b.Jobs)*b.Flags.Replicate); b.Load.Counts().Handed >= all {
		b.Problem("all tasks were handed out before the load was over: this machine is faster than the bench expects, and the figures are too low")
	}
	b.Say("Draining: reporting all assigned tasks, and waiting for their chunks or jobs to be released")
	draining, cancel := context.WithTimeoutCause(ctx, drainLimit, fmt.Errorf("the load could not be drained within %s", quantity.DurationText(drainLimit)))
	defer cancel()
	tasks, err := b.Load.Drain(draining)
	if err != nil {
		return errors.Join(err, context.Cause(draining))
	}
	for _, id := range b.Jobs {
		var job protocol.JobView
		if err := b.WaitFor(ctx, time.Minute, "the last chunk to be released", func() bool {
			return b.Any(protocol.JobPath(id), &job) == nil && job.Levels[0].Released >= tasks
		}); err != nil {
			b.Problem("%d tasks of job %s have all their results, but some were not released: %v", tasks, id, err)
		}
	}
	if err := b.each(ctx, b.publish); err != nil {
		return err
	}
	if err := b.audit(tasks); err != nil {
		return err
	}
	if err := b.verifyOutputs(ctx, tasks); err != nil {
		return err
	}
	if err := b.each(ctx, func(ctx context.Context, p *account.Account, k int) error {
		_, err := p.Call(ctx, protocol.PurposeCancel, protocol.Cancel{Job: b.Jobs[k]})
		return err
	}); err != nil {
		return err
	}
	b.Account.Equal, _, err = b.SameState(ctx)
	if !b.Account.Equal {
		b.Problem("R3: the coordinators' states differ (%v)", err)
	}
	return nil
}

// publish lets everyone read a project's job.
func (b *LoadedCluster) publish(ctx context.Context, p *account.Account, k int) (err error) {
	if b.private {
		_, err = p.Call(ctx, protocol.PurposeShare, protocol.Share{Job: b.Jobs[k], Publish: true})
	}
	return err
}

// audit compares what the hosts were told with what the cluster has: so many tasks of each job.
func (b *LoadedCluster) audit(tasks uint64) error {
	all := tasks * uint64(len(b.Jobs))
	b.Say("Accounting for %s", terminal.Plural(all, "task"))
	audit, err := b.Load.Audit(func(job task.JobID, index uint64) (task.Digest, error) {
		t, err := b.spec.Task(job, 0, index, nil)
		return t.Sum(), err
	}, func(job task.JobID, from uint64) (page protocol.AttemptPage, err error) {
		// Beyond the last task that was begun there are only empty pages.
		if from >= tasks {
			return protocol.AttemptPage{Done: true}, nil
		}
		err = b.Any(protocol.AttemptsPath(job, 0, from, protocol.MaxPage), &page)
		return page, err
	})
	if err != nil {
		return err
	}
	hosts, err := b.Hosts()
	if err != nil {
		return err
	}
	audit.Compare(hosts)
	if audit.Tasks != all {
		b.Problem("%d tasks were released, want %d", audit.Tasks, all)
	}
	b.Problems = append(b.Problems, audit.Problems...)
	counts := b.Load.Counts()
	b.Account = Accounting{
		Validated: audit.Valid, Reports: audit.Receipts, Lost: audit.Lost, Twice: audit.Twice, Unknown: audit.Unknown, Wrong: audit.Wrong,
		Extra: audit.Extra, Repeated: counts.Repeated, Others: counts.Others,
	}
	return nil
}

// ErrNoLeader says that no coordinator leads.
var ErrNoLeader = errors.New("the cluster has no leader")

// Up to this many outputs, and bytes of them, are fetched and compared.
const (
	outputsVerified = 1000
	bytesVerified   = 1 << 30
)

// verifyOutputs fetches outputs of tasks drawn at random, of so many in each job.
func (b *LoadedCluster) verifyOutputs(ctx context.Context, tasks uint64) error {
	for range min(outputsVerified, tasks, bytesVerified/uint64(b.outputSize)) {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		job, index := b.Jobs[rand.IntN(len(b.Jobs))], rand.Uint64N(tasks)
		t, err := b.spec.Task(job, 0, index, nil)
		if err != nil {
			return err
		}
		want := loadgen.AppendAnswer(nil, t.Sum(), b.outputSize)
		got, err := b.fetch(ctx, protocol.OutputPath(job, 0, index, 0))
		switch {
		case err != nil:
			b.Problem("the output of task %d cannot be fetched: %v", index, err)
			return nil // the others would take as long, each
		case !bytes.Equal(got, want):
			b.Problem("the output of task %d has %d bytes and begins with %.64q, want %d and %.64q", index, len(got), got, len(want), want)
		default:
			b.Account.Verified++
		}
	}
	return nil
}

// Ok reports whether everything is accounted for.
func (b *LoadedCluster) Ok() bool {
	a := &b.Account
	return len(b.Problems) == 0 && a.Validated > 0 && a.Lost+a.Twice+a.Unknown+a.Wrong == 0 && a.Verified > 0 && a.Equal
}

// Problem notes what is wrong: the first ones, for one cause can make thousands.
func (b *LoadedCluster) Problem(format string, args ...any) {
	if len(b.Problems) < 20 {
		b.Problems = append(b.Problems, fmt.Sprintf(format, args...))
	}
}

// SayAccount tells a person what became of every task.
func (b *LoadedCluster) SayAccount() {
	a := &b.Account
	b.Say("  tasks validated           %d, by %s", a.Validated, terminal.Plural(a.Reports, "accepted report"))
	b.Say("  accepted reports lost     %d", a.Lost)
	b.Say("  tasks credited twice      %d", a.Twice)
	b.Say("  results not accounted for %d unknown, %d wrong", a.Unknown, a.Wrong)
	b.Say("  outputs verified          %d, fetched at random", a.Verified)
	b.Say("  coordinators' states      %s", map[bool]string{true: "equal", false: "DIFFERENT"}[a.Equal])
	for _, p := range b.Problems {
		b.Say("PROBLEM: %s", p)
	}
}
