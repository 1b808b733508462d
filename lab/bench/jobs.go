package bench

import (
	"context"
	crand "crypto/rand"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/sheafgrid/sheaf/internal/integrity/identity"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/account"
	"github.com/sheafgrid/sheaf/task"
)

// LoadTasks is how many tasks a job has: more than can be handed out, in
// whole chunks.
const LoadTasks = 244_140 * 4096

// More tasks, and more bytes of outputs, than coordinators validate in a second with one processor.
const (
	loadPace     = 50_000
	loadBytePace = 100 << 20
)

// tasksOf returns how many tasks each job has. A job is drained in whole chunks, which is too much work with many jobs
// or with large outputs. Such jobs get enough tasks for the duration of the load, and not many more.
func tasksOf(jobs int, outputSize int64, load time.Duration) uint64 {
	if jobs <= 1 && outputSize <= 256<<10 {
		return LoadTasks
	}
	pace := min(loadPace, float64(loadBytePace)/float64(outputSize))
	return uint64(load.Seconds()*pace*float64(runtime.NumCPU()))/uint64(jobs) + 1
}

// loadJob is the example primes with more tasks than anyone can compute, and
// deadlines that do not pass.
const loadJob = `name: load
project: load-1
program: examples/primes/count.wasm
args: ["{from}", "{to}"]
split: {range: {from: 0, to: %d, step: 1}}
check: {replicate: %d, max_attempts: 50}
limits: {work: 1G, memory: 4MiB, output: %dKiB, wall: 10m, deadline: 1d}
`

// Submit publishes the program and submits a job for each project, as publishers' programs
// would.
func (b *LoadedCluster) Submit(ctx context.Context) error {
	if b.Publisher == nil {
		p, err := b.connect() // makes the key
		if err != nil {
			return err
		}
		p.Remote.Close()
	}
	plan, err := b.plan(ctx)
	if err != nil {
		return err
	}
	b.Jobs, b.spec = make([]task.JobID, max(1, b.projects)), &plan.Spec
	return b.each(ctx, func(ctx context.Context, p *account.Account, k int) (err error) {
		own := *plan
		own.Project = fmt.Sprintf("load-%d", k+1)
		b.Jobs[k], err = p.Submit(ctx, &own, 0, silent)
		return err
	})
}

// publishers is how many requests of publishers are under way at once.
const publishers = 16

// each does something for each project's job, several at a time, each in a session of its own.
func (b *LoadedCluster) each(ctx context.Context, do func(ctx context.Context, p *account.Account, k int) error) error {
	g, ctx := errgroup.WithContext(ctx)
	for first := range min(publishers, len(b.Jobs)) {
		g.Go(func() error {
			p, err := b.connect()
			if err != nil {
				return err
			}
			defer p.Remote.Close()
			for k := first; k < len(b.Jobs); k += publishers {
				if err := do(ctx, p, k); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return g.Wait()
}

// silent is told what nobody is to read.
func silent(string, ...any) {}

// connect is the publisher's way to the cluster. It makes the key and the programs if need be.
func (b *LoadedCluster) connect() (*account.Account, error) {
	if b.Publisher == nil {
		err := b.AddExamples()
		if err != nil {
			return nil, err
		}
		b.Publisher, _, err = identity.LoadOrCreate(filepath.Join(b.Dir, "publisher.key"), identity.Account, crand.Reader)
		if err != nil {
			return nil, err
		}
	}
	r, err := remote.Open(remote.Config{URLs: b.URLs(), Patience: time.Minute, Random: remote.NewRandom(), Logger: terminal.Logger(b.Stderr, slog.LevelInfo)})
	if err != nil {
		return nil, err
	}
	return account.New(r, b.Publisher), nil
}

// plan is the job of the first project.
func (b *LoadedCluster) plan(ctx context.Context) (*publisher.Plan, error) {
	path := filepath.Join(b.Dir, "job.yaml")
	if err := os.WriteFile(path, fmt.Appendf(nil, loadJob, b.Tasks, b.Flags.Replicate, b.outputSize/1024+1), 0o644); err != nil {
		return nil, err
	}
	file, err := publisher.Load(path)
	if err != nil {
		return nil, err
	}
	file.Public = !b.private // the benchmarks watch it without a key
	return file.Plan(ctx)
}
