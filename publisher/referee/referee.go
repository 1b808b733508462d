// Package referee certifies a job's results by recomputing a secret sample of them on this machine. It is not an
// API; programs use package cluster.
//
// Serve looks after running jobs: it settles disputes, samples each level before it becomes final, and has wrong results
// replaced. Check samples jobs that have ended, together with those that they have read. A Stream spreads one sample
// over many small jobs, and CheckFolder samples a fetched directory. None of them takes the cluster's word for a
// specification, a program, an input or a root. Until a level's results are fixed, nothing that they request depends on
// the draw.
//
// Every goroutine has ended when the call that started it returns.
package referee

import (
	"cmp"
	"context"
	"fmt"
	"runtime"
	"sync"

	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/sandbox/offload"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/account"
	"github.com/sheafgrid/sheaf/publisher/lineage"
	"github.com/sheafgrid/sheaf/publisher/local"
	"github.com/sheafgrid/sheaf/task"
)

// Config configures a Referee. The zero value draws the default sample, and reports nothing.
type Config struct {
	Off    bool                             // no sample is drawn
	Sample uint64                           // units in the first sample, however long they take
	Bound  uint32                           // the sample must show this bound, however long that takes
	Cores  int                              // tasks at a time; the default is half the CPUs
	Card   offload.Card                     // runs models, if it is not nil; see local.OpenCard
	Say    func(format string, args ...any) // receives remarks for the user, and the progress of long samples

	FindCard bool // without a Card, models run on this machine's real card, if it has a good one
}

// asked reports whether the user has chosen the size of the sample.
func (c Config) asked() bool { return c.Sample > 0 || c.Bound > 0 }

// Referee recomputes tasks in the sandbox. Several goroutines may use it.
type Referee struct {
	Config
	Stream *Stream // is set by OpenStream

	account *account.Account // nil if only this machine's files are available
	files   store
	runner  func() (sandbox.Runner, error)
	cores   chan struct{} // holds a token for each running task

	rowFiles sync.Map // of task.JobID to []publisher.Blob, for a stream's jobs until they are checked
	warned   sync.Once
	searched sync.Once // for a card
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

// card returns the card for models, or nil. One that it has found frees itself when it is idle.
func (r *Referee) card(ctx context.Context) offload.Card {
	r.searched.Do(func() {
		if r.Card == nil && r.FindCard {
			r.Card = local.FindCard(ctx, r.Say)
		}
	})
	return r.Card
}

// Ready reports whether the referee draws samples, and can run tasks at all, which takes local.Init.
func (r *Referee) Ready() bool {
	if r.Off {
		return false
	}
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
	if r.Off {
		return
	}
	if r.Stream != nil {
		r.rowFiles.Store(id, blobs)
	} else {
		r.Offer(blobs)
	}
	// Without the record, the specification is still checked against the ID.
	_ = (&record{Spec: task.Sum(spec), Strict: strict, Sample: r.Sample}).save(id)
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
	return spec, checkSpec(v.Job, v.Salt, spec)
}

// checkSpec compares a specification with a job's ID and with what this machine has submitted. The IDs of older jobs, and
// those of a chain's rounds, do not cover their specifications.
func checkSpec(id task.JobID, salt, spec []byte) error {
	submitted, salted := loadRecord(id).Spec, len(salt) == len(id)
	if salted && task.JobIDOf(task.JobID(salt), spec) != id || !submitted.IsZero() && submitted != task.Sum(spec) {
		return fmt.Errorf("%w: this is not the specification that job %s was submitted with", publisher.ErrAnswer, id)
	}
	return nil
}

// age returns how long a job took, or has been running.
func (r *Referee) age(v protocol.JobView) task.Millis {
	now, _ := r.account.Remote.Now()
	return cmp.Or(v.Finished, now) - v.Submitted
}

// tracer is the referee's cluster as package lineage reads it.
type tracer struct{ *Referee }

func (t tracer) Job(ctx context.Context, id task.JobID) (protocol.JobView, error) {
	if t.Stream != nil && t.Stream.covers(id) {
		return protocol.JobView{}, lineage.ErrCovered
	}
	return t.jobView(ctx, id)
}

func (t tracer) Spec(ctx context.Context, v protocol.JobView) ([]byte, error) {
	return t.specOf(ctx, v)
}

func (t tracer) Page(ctx context.Context, _ *task.JobSpec, d task.Digest) ([]byte, error) {
	b, err := t.account.Read(ctx, protocol.PathBlobs+d.String(), wasm.MaxLargeBytes)
	if err == nil && task.Sum(b) != d {
		err = fmt.Errorf("%w: a page of parameters does not match its digest", publisher.ErrAnswer)
	}
	return b, err
}

func (t tracer) Errata(ctx context.Context, id task.JobID) ([]protocol.ErratumView, error) {
	return t.account.Errata(ctx, id)
}
