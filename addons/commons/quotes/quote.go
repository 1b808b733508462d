// Package quotes estimates a job's cost and duration from a trial on this machine, and compares a cluster with its
// partners. It submits nothing.
package quotes

import (
	"context"
	"math"

	"github.com/sheafgrid/sheaf/addons/porting/trial"
	"github.com/sheafgrid/sheaf/internal/carbon"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/account"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// Quote estimates a job's cost and duration on a cluster. Its JSON form is the answer of sheaf job quote.
type Quote struct {
	Job      string             `json:"job"`
	Project  string             `json:"project"`
	Tasks    uint64             `json:"tasks"`
	Tried    int                `json:"tried"`
	Attempts uint64             `json:"attempts"` // including checks
	Counted  charter.Job        `json:"counted"`
	Bill     charter.Bill       `json:"bill"`
	Finish   charter.Forecast   `json:"finish_ms"` // zero if there is no forecast
	Core     trial.Seconds      `json:"core_seconds"`
	WattHour float64            `json:"watt_hours_estimated"`
	Accounts int                `json:"accounts"`          // how many accounts must compute or check each task
	Regions  []task.Region      `json:"regions,omitempty"` // the job runs only in these regions
	Cluster  protocol.QuoteView `json:"cluster"`
	Reach    *account.Reach     `json:"reach,omitempty"`  // missing if the cluster did not count its machines
	Step     string             `json:"step,omitempty"`   // set by the caller for a step of a chain
	Rounds   uint32             `json:"rounds,omitempty"` // the step's maximum; the other fields describe its first round

	TrustedSites bool `json:"trusted_sites,omitempty"` // the job asks for them
}

// joulesPerCredit matches the cluster's estimate for finished jobs, so that the two can be compared. It assumes that a
// core executes a billion instructions per second.
const joulesPerCredit = carbon.WattsPerCore / 1000.0

// Ask asks a cluster for its prices and forecasts, and applies them to the estimate for a job that is fit.
func Ask(ctx context.Context, f *trial.Report, a *account.Account) (q Quote, err error) {
	spec := &f.Plan.Spec
	q = Quote{
		Job: f.Job, Project: f.Project, Tasks: f.Tasks, Tried: len(f.Samples), Attempts: f.Whole.Attempts, Counted: protocol.Counted(spec),
		Accounts: accountsFor(spec), TrustedSites: spec.Check.TrustedSites, Core: f.Whole.CoreSeconds, WattHour: f.Whole.Credits * joulesPerCredit / 3600,
	}
	if spec.Regions != nil {
		q.Regions = spec.Regions.Require
	}
	q.Counted.Credit, q.Counted.Tasks = uint64(math.Ceil(f.Whole.Credits)), q.Attempts
	err = a.Remote.GetSignedJSON(ctx, protocol.QuotePath(f.Project, q.Counted.Credit, spec.Limits.TotalMemory(), spec.Meter), &q.Cluster, a.Key)
	if err != nil {
		return q, err
	}
	q.Reach = a.Reach(ctx, f.Project, spec)
	q.Finish = q.Cluster.Finish()
	q.Counted.Millis = q.Finish.Half
	q.Bill = q.Cluster.Policy.Prices.Bill(q.Counted)
	return q, nil
}

// Able returns how many accounts could run the job. A trusted site's machines count like accounts if the job allows it.
func (q *Quote) Able() int {
	if q.TrustedSites {
		return max(q.Cluster.Able, q.Cluster.AbleWithSites)
	}
	return q.Cluster.Able
}

// accountsFor returns how many accounts a task needs before its result can be accepted.
func accountsFor(spec *task.JobSpec) int {
	switch {
	case task.PlatformOf(spec.Meter).Native() && spec.Compare != nil:
		return 1 // the accounts may have different kinds of machines, which the cluster counts separately
	case spec.Check.Bound > 0 || spec.Prove != nil:
		return 2
	}
	return spec.Check.Quorum()
}
