package faults

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// AwaitDone waits for the end of a job, which must have no failed tasks. A slow job is no error, but a stalled one is.
func (h *Harness) AwaitDone(ctx context.Context, id task.JobID) (job protocol.JobView, err error) {
	for job.State == "" || job.State == "running" {
		err := h.Retry(ctx, func() error {
			var view protocol.JobView
			if err := h.Any(protocol.JobPath(id), &view); err != nil {
				return err
			}
			if view.State == "running" && progress(view) <= progress(job) {
				return fmt.Errorf("job %s is making no progress. %s", id, view.WaitsFor)
			}
			job = view
			return nil
		})
		if err != nil {
			return job, err
		}
		if job.State == "running" && !pace.Sleep(ctx, 250*time.Millisecond) {
			return job, context.Cause(ctx)
		}
	}
	if failures := job.ErrorsText(strconv.Itoa); job.State != "done" || failures != "" {
		return job, fmt.Errorf("job %s ended as %s. %s%s", id, job.State, failures, job.WaitsFor)
	}
	return job, nil
}

// progress returns a number that grows while a job or a chain advances.
func progress(view protocol.JobView) (n uint64) {
	if view.Chain != nil {
		return uint64(view.Chain.Rounds)
	}
	for _, level := range view.Levels {
		n += level.Begun
	}
	return n
}

// AuditJob checks that no host was credited twice for a task of a job (C1), and that the job has every result that was
// acknowledged to a real client (R1). It returns the job's attempts, for comparison with the receipts of simulated hosts.
func (h *Harness) AuditJob(ctx context.Context, job protocol.JobView) (attempts map[task.AttemptID]protocol.AttemptView, err error) {
	var lost, twice []string
	err = h.Retry(ctx, func() (err error) {
		lost, twice, err = h.Audit(job)
		if err == nil {
			attempts, err = h.Attempts(job)
		}
		return err
	})
	if err == nil {
		h.Findings(len(lost), len(twice), slices.Concat(lost, twice)...)
	}
	return attempts, err
}

// CheckStates checks that all coordinators have the same state (R3). The cluster must be idle.
func (h *Harness) CheckStates(ctx context.Context) error {
	equal, _, err := h.SameState(ctx)
	h.Report.StatesEqual = equal && err == nil
	if err == nil && !equal {
		err = errors.New("R3: the coordinators' states differ")
	}
	return err
}

// StopClients stops the real clients, so that the cluster becomes idle.
func (h *Harness) StopClients(ctx context.Context) {
	h.Supervise()
	for _, p := range h.Clients {
		h.setFault(p, Terminated)
		_ = terminate(ctx, p) // only coordinators promise to stop in time
	}
}

// FinalChecks stops all processes. On the way, it checks the states, the ledger, the public log, and the data of each coordinator.
func (h *Harness) FinalChecks(ctx context.Context) error {
	h.Say("Checking the states, the ledger, the public log and the data directories")
	h.StopClients(ctx)
	if err := h.CheckStates(ctx); err != nil {
		return err
	}
	if err := h.checkLedger(ctx); err != nil {
		return err
	}
	_, err := h.Command(ctx, "log", "verify", "--server", h.URLs()[h.Rand.IntN(len(h.Coordinators))])
	for _, p := range h.Coordinators {
		err = errors.Join(err, h.Shutdown(ctx, p))
	}
	for _, p := range h.Coordinators {
		_, damage := h.Command(ctx, "operator", "fsck", h.DataOf(p))
		err = errors.Join(err, damage)
	}
	return err
}

// checkLedger checks that hosts earned exactly the credit that projects spent (C1).
func (h *Harness) checkLedger(ctx context.Context) error {
	var overview protocol.OverviewView
	if err := h.Read(ctx, protocol.PathOverview, &overview); err != nil {
		return err
	}
	hosts, err := h.Hosts()
	if err != nil {
		return err
	}
	var earned int64
	for _, host := range hosts {
		earned += host.Credit
	}
	if earned != overview.Credit {
		h.Problem("C1: hosts earned %d credits, but projects spent %d", earned, overview.Credit)
	}
	return nil
}
