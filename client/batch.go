package client

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Batch configures a host that lasts for one allocation of a batch system. Its agent keeps nothing for a next start.
type Batch struct {
	Until time.Time     // when the agent will be stopped; zero if unknown
	Ended func(Outcome) // called just before Run returns
}

// Outcome is what a batch host did for one cluster.
type Outcome struct {
	Counts
	Cluster     task.ClusterID // zero if it never answered
	Address     string
	Returned    int   // tasks that were unfinished at the end
	Undelivered int   // results that the cluster never confirmed
	Downloaded  int64 // bytes of programs and inputs that came over the network
	Shared      int64 // bytes that came from Config.Shared instead
	Enrolled    bool
	SignedOff   bool  // the cluster confirmed the farewell
	Disk        error // why the agent could no longer write, if that ended it
}

// batchRun is the part of a run's state that only batch hosts use.
type batchRun struct {
	compiled  map[task.Digest]bool // programs that have started here, and so have machine code
	codeLost  time.Time            // when the cache last dropped machine code after a failure
	stopped   []protocol.RunTime   // of the attempts that were returned unfinished
	returned  int
	closing   bool // the latest request is the farewell
	signedOff bool
	diskFull  error // ends the run, because nobody is there to free up space
}

// machineID returns protocol.HostFacts.Machine.
func (a *Agent) machineID() uint64 {
	if a.cfg.Node == "" || a.accountKey == nil {
		return 0
	}
	mac := hmac.New(sha256.New, a.accountKey.Seed())
	mac.Write([]byte("sheaf machine 1\n" + a.cfg.Node))
	return binary.BigEndian.Uint64(mac.Sum(nil))
}

// describeBatch adds the time left and the run times to an exchange, and makes the last exchange a farewell.
func (r *run) describeBatch(x *protocol.Exchange, reports []*held) {
	if until := r.cfg.Batch.Until; !until.IsZero() {
		x.TimeLeft = task.Millis(max(time.Until(until).Milliseconds(), 1))
	}
	x.RunTimes = slices.Clone(r.batch.stopped)
	for _, h := range reports {
		x.RunTimes = h.appendRunTime(x.RunTimes)
	}
	if r.leaving {
		x.Kept, x.Closing = nil, len(x.Held) == 0
		r.batch.closing = x.Closing
	}
}

func (h *held) appendRunTime(list []protocol.RunTime) []protocol.RunTime {
	if h.runTime == 0 {
		return list
	}
	return append(list, protocol.RunTime{Attempt: h.attempt.ID, Ran: task.Millis(h.runTime.Milliseconds() + 1)})
}

// How long a batch host tries to sign off. Slurm and Kubernetes usually allow 30 s between SIGTERM and SIGKILL.
const (
	signOffWithin = 5 * time.Second
	deliverWithin = 20 * time.Second // if it still has results
)

// signOff delivers the results, returns all other tasks, and asks the cluster to retire the host.
func (r *run) signOff() error {
	if !r.link.Enrolled && r.link.Request == nil {
		return nil
	}
	patience := signOffWithin
	if r.undelivered() > 0 {
		patience = deliverWithin
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	r.leaving, r.contact = true, plan.Contact{}
	var err error
	for err == nil && ctx.Err() == nil && !r.batch.signedOff {
		err = r.signOffStep(ctx)
		r.batch.signedOff = r.batch.closing && r.link.Request == nil && r.link.failure == nil
	}
	cancel()
	return errors.Join(err, r.end())
}

// signOffStep starts the uploads and the request that are due, and waits for the next event.
func (r *run) signOffStep(ctx context.Context) error {
	now, returned := time.Now(), r.batch.returned
	for _, h := range slices.Clone(r.queue) { // the reply to an interrupted request may have added some
		switch {
		case h.result == nil:
			// The task is dropped, not reported as abandoned, which would keep it from the site's other hosts.
			r.batch.returned++
			r.batch.stopped = h.appendRunTime(r.batch.stopped)
			if err := r.settle(h, plan.Forget, "The allocation is ending."); err != nil {
				return err
			}
		case h.stage == plan.StageFinished && !h.retryAt.After(now):
			r.upload(ctx, h)
		}
	}
	hasNews := len(r.queue) == 0 || r.batch.returned > returned || r.has(plan.StageReportable, plan.StageSent)
	if hasNews && !r.contact.Busy && (r.contact.Trouble == "" || !r.contact.NotBefore.After(now)) {
		if r.link.Request == nil {
			r.batch.closing = false
		}
		if err := r.call(ctx, r.Rules(), plan.Action{}); err != nil {
			return err
		}
	}
	r.wake = now.Add(100 * time.Millisecond)
	return r.wait(ctx)
}

func (r *run) undelivered() (results int) {
	for _, h := range r.queue {
		if h.result != nil && h.result.Report.Failure == protocol.FailureNone && !h.cancelled {
			results++
		}
	}
	return results
}

func (r *run) outcome() Outcome {
	return Outcome{
		Cluster: r.remote.ClusterID(), Address: r.Addresses()[0],
		Counts: r.counts, Returned: r.batch.returned, Undelivered: r.undelivered(), Enrolled: r.link.Enrolled, SignedOff: r.batch.signedOff,
		Downloaded: r.downloadedBytes.Load(), Shared: r.sharedBytes.Load(), Disk: cmp.Or(r.batch.diskFull, r.journal.Failure()),
	}
}

// A volunteer's client leaves a quarter of the memory unused. A batch host uses all that it was given and is killed if it
// takes more, so it budgets for what a task needs beyond the program's own memory.
const (
	// ProcessMemory is the resident size of a sandbox process without its program, in bytes.
	ProcessMemory = 48 << 20
	// Compiling takes a multiple of the module's size. For Python, the child and the client together use 23 times its size.
	compileFactor, compileMargin = 24, 8
)

// overhead returns the least and the most memory that a task needs in addition to its program's limit.
func (r *run) overhead(h *held) (least, most uint64) {
	if r.cfg.Batch == nil || h.bundle == nil {
		return 0, 0
	}
	t := &h.attempt.Task
	least, optional := uint64(ProcessMemory), t.Limits.Output
	for _, in := range t.Inputs {
		switch {
		case sandbox.StaysOnDisk(t.Setup, in.Path, in.Length), t.StreamsInput(in):
		case in.Pieces.IsZero():
			least += uint64(in.Length)
		default:
			optional += uint64(in.Length)
		}
	}
	if r.batch.mayCompile(h) {
		size := uint64(h.bundle.program.size)
		if wasm.Large(t.Meter) {
			least += wasm.LargeCompileFactor * size
		} else {
			least, optional = least+compileFactor*size, optional+compileMargin*size
		}
	}
	return least, least + optional
}

// checkOverhead rejects a task that would exceed the allocation's memory even if it ran alone.
func (r *run) checkOverhead(h *held) error {
	need, _ := r.overhead(h)
	if have := r.cfg.Sense().Memory; have > 0 && need > have {
		return fmt.Errorf("loading the task's program and inputs takes at least %s of memory, but this allocation has only %s for tasks",
			quantity.BytesText(need), quantity.BytesText(have))
	}
	return nil
}

// mayCompile reports whether a task may still have to compile its program.
func (b *batchRun) mayCompile(h *held) bool {
	t := &h.attempt.Task
	return !b.compiled[t.Program] && !task.PlatformOf(t.Meter).Native()
}

// noteCompiled records that a task's program has machine code, if the task has got that far.
func (b *batchRun) noteCompiled(h *held) {
	if h.gauge == nil || h.gauge.began.Load() == nil || h.gauge.began.Load().Before(b.codeLost) {
		return
	}
	const most = 1024 // forgetting a program only makes the budget more cautious
	if b.compiled == nil || len(b.compiled) >= most {
		b.compiled = map[task.Digest]bool{}
	}
	b.compiled[h.attempt.Task.Program] = true
}

// noteFailure budgets for compiling again if a task's error has cost its program the machine code.
func (b *batchRun) noteFailure(h *held, err error, now time.Time) {
	if sandbox.SuspectsCode(err) {
		delete(b.compiled, h.attempt.Task.Program)
		b.codeLost = now
	}
}
