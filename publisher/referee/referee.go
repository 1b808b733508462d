// Package referee certifies a job's results by recomputing a secret sample of its tasks on this machine. It is not an
// API; programs use package cluster.
//
// Serve looks after running jobs: it settles disputes, samples each level before it becomes final, and has wrong results
// replaced. Check samples a job that has ended, and CheckFolder samples a fetched directory. None of them takes the
// cluster's word for a specification, a program, an input or a root. Until a level's results are fixed, nothing that
// they request depends on the draw.
//
// Every goroutine has ended when the call that started it returns.
package referee

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/account"
	"github.com/sheafgrid/sheaf/publisher/local"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// Config configures a Referee. The zero value draws the default sample, and reports nothing.
type Config struct {
	Sample   uint64                           // tasks in the first sample, however long they take
	Bound    uint32                           // the sample must show this bound, however long that takes
	Cores    int                              // tasks at a time; the default is half the CPUs
	Say      func(format string, args ...any) // receives remarks for the user
	Progress func(done, all uint64)           // is called while the user waits for a sample, by one goroutine at a time

	// Stream spreads the default sample over all submitted jobs, which are too small for one of their own: it would have
	// all their tasks. A secret draw decides which jobs get one. The others are attended in the same way until they end.
	Stream bool
}

// asked reports whether the user has chosen the size of the sample.
func (c Config) asked() bool { return c.Sample > 0 || c.Bound > 0 }

// Referee recomputes tasks in the sandbox. Several goroutines may use it.
type Referee struct {
	Config
	account *account.Account // nil if only this machine's files are available
	files   store
	runner  func() (sandbox.Runner, error)
	cores   chan struct{} // holds a token for each running task

	streamed atomic.Uint64 // tasks that were submitted with Stream
	rowFiles sync.Map      // of task.JobID to map[task.Digest]publisher.Blob, for a stream's jobs until they are checked

	warned sync.Once
	mu     sync.Mutex // guards calls of Progress
}

// New returns a referee that works with an account's cluster. The account may be nil for CheckFolder.
func New(a *account.Account, c Config) *Referee {
	c.Cores = cmp.Or(c.Cores, max(1, runtime.GOMAXPROCS(0)/2))
	if c.Say == nil {
		c.Say = func(string, ...any) {}
	}
	r := &Referee{Config: c, account: a, files: store{account: a}, cores: make(chan struct{}, c.Cores)}
	// Remarks about compiling would suggest that the job itself runs here.
	r.runner = sync.OnceValues(func() (sandbox.Runner, error) { return local.NewRunner(func(string, ...any) {}) })
	return r
}

// Ready reports whether this program can run tasks at all, which takes local.Init.
func (r *Referee) Ready() bool {
	_, err := r.runner()
	return err == nil
}

// Offer makes local files available, so that they need not be downloaded.
func (r *Referee) Offer(blobs []publisher.Blob) {
	for _, b := range blobs {
		r.files.offered.Store(b.Digest, b)
	}
}

// Submitted remembers what this machine has submitted, so that a cluster cannot later present another specification.
// It also offers the blobs.
func (r *Referee) Submitted(id task.JobID, spec []byte, strict bool, blobs []publisher.Blob) {
	if r.Stream {
		files := map[task.Digest]publisher.Blob{}
		for _, b := range blobs {
			files[b.Digest] = b
		}
		r.rowFiles.Store(id, files)
	} else {
		r.Offer(blobs)
	}
	// Without the record, the specification is still checked against the ID.
	_ = (&record{Spec: task.Sum(spec), Strict: strict, Sample: r.Sample, Undrawn: r.Stream && !strict && !r.drawsJob(spec)}).save(id)
}

// drawsJob decides whether a job of a stream gets a sample. The first jobs do, and then each task has a chance of 3 %.
func (r *Referee) drawsJob(encoded []byte) bool {
	spec, err := protocol.DecodeSpec(encoded)
	if err != nil {
		return true
	}
	tasks := spec.Count(0)
	return r.streamed.Add(tasks)-tasks < validation.LeastSample || rand.Uint64N(100*validation.DefaultSample(tasks)) < validation.SamplePercent*tasks
}

// skips reports whether a job is to be left without a sample.
func (r *Referee) skips(rec *record) bool { return r.Stream && rec.Undrawn && !r.asked() }

// size returns how many tasks of a job's level the sample of a round has.
func (r *Referee) size(j *job, level uint8, round validation.Round) uint64 {
	tasks := j.spec.Count(level)
	switch {
	case level > 0: // one wrong task spoils a reduction
		return min(tasks, maxHeld/uint64(j.spec.Reduce.FanIn))
	case j.spec.Prove != nil && !r.asked():
		return min(tasks, maxHeld)
	case !j.patient():
		return round.Grown(tasks, validation.DefaultSample(tasks))
	}
	size := round.Grown(tasks, cmp.Or(r.Sample, j.record.Sample))
	if r.Bound > 0 {
		size = max(size, round.SampleFor(tasks, r.Bound))
	}
	if j.strict {
		size = max(size, round.SampleFor(tasks, j.spec.Check.Bound))
	}
	return size
}

// maxHeld bounds how many lists of outputs are held in memory to check reductions and proofs.
const maxHeld = 1 << 18

// A sample may delay a job by 30 s, or by 5 % of the job's time if that is longer. The budget leaves some of that for
// reading results.
const (
	leastBudget = 24 * time.Second
	budgetShare = 25
)

// budget is the delay that samples may still add to a job, or to all the jobs of a chain.
type budget struct {
	mu    sync.Mutex
	spent time.Duration
}

// spend returns a context that ends when the budget of a job of some age is used up, unless the user is patient. The
// caller must call stop.
func (b *budget) spend(ctx context.Context, age time.Duration, patient bool) (_ context.Context, stop func()) {
	if patient {
		return context.WithCancel(ctx)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, max(leastBudget, age/budgetShare)-b.spent)
	return ctx, func() {
		cancel()
		b.mu.Lock()
		defer b.mu.Unlock()
		b.spent += time.Since(began)
	}
}

// renew grants a new budget, since healing a job is worth more than a quick end.
func (b *budget) renew() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.spent = 0
}

func (r *Referee) jobView(ctx context.Context, id task.JobID) (protocol.JobView, error) {
	return account.Get[protocol.JobView](ctx, r.account, protocol.JobPath(id))
}

// specOf downloads the specification of a job or a chain, and checks it as checkSpec does.
func (r *Referee) specOf(ctx context.Context, v protocol.JobView) ([]byte, error) {
	spec, err := r.account.Read(ctx, protocol.SpecPath(v.Job), max(protocol.MaxSpec, protocol.MaxChain))
	if err != nil {
		return nil, err
	}
	_, err = checkSpec(v.Job, v.Salt, spec)
	return spec, err
}

// checkSpec compares a specification with a job's ID and with what this machine has submitted. It reports whether either
// was possible: the IDs of older jobs, and those of a chain's rounds, do not cover their specifications.
func checkSpec(id task.JobID, salt, spec []byte) (checked bool, err error) {
	submitted, salted := loadRecord(id).Spec, len(salt) == len(id)
	if salted && task.JobIDOf(task.JobID(salt), spec) != id || !submitted.IsZero() && submitted != task.Sum(spec) {
		return false, fmt.Errorf("%w: this is not the specification that job %s was submitted with", publisher.ErrAnswer, id)
	}
	return salted || !submitted.IsZero(), nil
}

// age returns how long a job took, or has been running.
func (r *Referee) age(v protocol.JobView) time.Duration {
	now, _ := r.account.Remote.Now()
	return time.Duration(cmp.Or(v.Finished, now)-v.Submitted) * time.Millisecond
}

func (r *Referee) progress(done, all uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.Progress != nil {
		r.Progress(done, all)
	}
}
