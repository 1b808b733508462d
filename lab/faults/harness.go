package faults

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/lab/processes"
)

// Harness is a cluster in a fault test.
type Harness struct {
	*processes.Cluster
	Rand     *rand.Rand    // from the seed, for the goroutine that injects faults
	Patience time.Duration // bounds every wait for the cluster
	Report   Report        // may be read directly only while no other goroutine uses the harness

	out   *terminal.Terminal
	began time.Time

	mu     sync.Mutex
	faulty map[*processes.Process]Kind // from Inject until the process has recovered
}

// New returns a harness for a cluster. A seed of 0 is replaced with the time.
func New(a *terminal.Terminal, c *processes.Cluster, seed uint64) *Harness {
	seed = cmp.Or(seed, uint64(time.Now().UnixNano()))
	return &Harness{
		Cluster: c, Rand: rand.New(rand.NewPCG(seed, 0)), Patience: 2 * time.Minute,
		Report: Report{Seed: seed, Faults: map[Kind]int{}, LeaderFaults: map[Kind]int{}},
		out:    a, began: time.Now(), faulty: map[*processes.Process]Kind{},
	}
}

// Fault returns the fault that a process has or is recovering from, or "".
func (h *Harness) Fault(p *processes.Process) Kind {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.faulty[p]
}

func (h *Harness) setFault(p *processes.Process, k Kind) { h.update(func() { h.faulty[p] = k }) }

func (h *Harness) update(change func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	change()
}

// Inject gives processes a fault, and counts it.
func (h *Harness) Inject(ctx context.Context, k Kind, victims ...*processes.Process) error {
	leader := h.Leader()
	for _, p := range victims {
		name := p.Name
		h.update(func() { h.Report.Faults[k]++ })
		if p == leader {
			name += ", the leader"
			h.update(func() { h.Report.LeaderFaults[k]++ })
		}
		h.Say("Fault %s: %s", k, name)
		if err := h.begin(ctx, k, p); err != nil {
			return err
		}
	}
	return nil
}

// Shutdown stops a process with SIGTERM until Recover, without counting a fault.
func (h *Harness) Shutdown(ctx context.Context, p *processes.Process) error {
	return h.begin(ctx, Terminated, p)
}

func (h *Harness) begin(ctx context.Context, k Kind, p *processes.Process) error {
	h.setFault(p, k)
	if k == Terminated {
		defer h.noteSlowest(&h.Report.SlowestStop, time.Now())
	}
	return k.Begin(ctx, h.Cluster, p)
}

func (h *Harness) noteSlowest(seconds *float64, began time.Time) {
	h.update(func() { *seconds = max(*seconds, terminal.Round(time.Since(began).Seconds(), 1)) })
}

// Recover ends the faults of processes, and waits until the coordinators among them have caught up and are healthy.
func (h *Harness) Recover(ctx context.Context, victims ...*processes.Process) error {
	defer h.noteSlowest(&h.Report.SlowestRecovery, time.Now())
	for _, p := range victims {
		if err := h.Fault(p).End(ctx, h.Cluster, p); err != nil {
			return err
		}
	}
	for _, p := range victims {
		if slices.Contains(h.Coordinators, p) {
			if err := h.Retry(ctx, func() error { return h.caughtUp(ctx, p) }); err != nil {
				return h.Explain(p, err)
			}
		}
		h.setFault(p, "")
	}
	return nil
}

func (h *Harness) caughtUp(ctx context.Context, p *processes.Process) error {
	h.restartIfExited(p)
	h.Supervise()
	if err := h.UntilCaughtUp(ctx, p, 2*time.Second); err != nil {
		return err
	}
	_, err := h.Get(p.URL + "/healthz")
	return err
}

// Strike gives processes a fault for some time, and waits until they have recovered.
func (h *Harness) Strike(ctx context.Context, k Kind, length time.Duration, victims ...*processes.Process) error {
	if err := h.Inject(ctx, k, victims...); err != nil {
		return err
	}
	// Even an interrupted fault must end: a frozen process or disk would hold up the cleanup.
	return cmp.Or(h.SuperviseFor(ctx, length), h.Recover(ctx, victims...))
}

// Supervise restarts the processes that have exited, as systemd would, unless a fault keeps them down.
func (h *Harness) Supervise() {
	for _, p := range slices.Concat(h.Coordinators, h.Clients) {
		if !h.Fault(p).stops() {
			h.restartIfExited(p)
		}
	}
}

// restartIfExited records a problem unless the process had a hanging disk, which is the only good reason to exit.
func (h *Harness) restartIfExited(p *processes.Process) {
	if p.Running() || time.Since(p.Started) < time.Second {
		return
	}
	if h.Fault(p) != HangingDisk {
		h.Problem("%s exited unexpectedly (%s): %s", p.Name, p.Cmd.ProcessState, processes.LastWords(p.Log))
	}
	if err := h.Start(p); err != nil {
		h.Problem("%v", err)
	}
}

// SuperviseFor supervises the processes for some time.
func (h *Harness) SuperviseFor(ctx context.Context, d time.Duration) error {
	for end := time.Now().Add(d); time.Now().Before(end); h.Supervise() {
		if !pace.Sleep(ctx, min(time.Until(end), 100*time.Millisecond)) {
			return context.Cause(ctx)
		}
	}
	return nil
}

// AwaitLeader supervises the processes until the cluster has a leader, and returns the leader.
func (h *Harness) AwaitLeader(ctx context.Context) (leader *processes.Process, err error) {
	err = h.WaitFor(ctx, h.Patience, "a leader", func() bool {
		h.Supervise()
		leader = h.Leader()
		return leader != nil
	})
	return leader, err
}

// Retry calls try four times a second until it succeeds. When the patience runs out, it returns the last error.
func (h *Harness) Retry(ctx context.Context, try func() error) error {
	for began := time.Now(); ; {
		err := try()
		if err == nil {
			return nil
		}
		if time.Since(began) > h.Patience {
			return fmt.Errorf("after %s: %w", quantity.DurationText(h.Patience), err)
		}
		if !pace.Sleep(ctx, 250*time.Millisecond) {
			return context.Cause(ctx)
		}
	}
}

// Read reads a view from any coordinator, waiting through faults.
func (h *Harness) Read(ctx context.Context, path string, into any) error {
	return h.Retry(ctx, func() error { return h.Any(path, into) })
}

// commandLimit bounds a whole command, such as a backup or an fsck of several gigabytes.
const commandLimit = 15 * time.Minute

// Command runs a sheaf command, and kills it after commandLimit.
func (h *Harness) Command(ctx context.Context, args ...string) ([]byte, error) {
	limited, cancel := context.WithTimeout(ctx, commandLimit)
	defer cancel()
	last, err := h.Cluster.Command(limited, args...)
	if err != nil && limited.Err() != nil && ctx.Err() == nil {
		err = fmt.Errorf("timed out after %s: %w", quantity.DurationText(commandLimit), err)
	}
	return last, err
}
