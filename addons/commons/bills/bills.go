// Package bills finds the bills of jobs and chains in a public log, and checks them against the agreed prices.
package bills

import (
	"context"
	"errors"
	"fmt"

	"github.com/sheafgrid/sheaf/internal/integrity/publiclog"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// Terms holds a job's agreement and bill, as the log records them.
type Terms struct {
	Agreement *protocol.AnnouncedAgreement `json:"agreement"` // nil if the log does not know the job
	Bill      *protocol.AnnouncedBill      `json:"bill"`      // nil until the job has ended
	Entries   [2]uint64                    `json:"entries"`   // the numbers of both entries
	Ended     task.Millis                  `json:"-"`         // in cluster time
	OK        bool                         `json:"ok"`        // Check finds no error
}

// Find returns the terms of each job. It reads the log backwards until it has found all their agreements.
func Find(ctx context.Context, r *publiclog.Reader, jobs ...task.JobID) (map[task.JobID]*Terms, error) {
	terms := map[task.JobID]*Terms{}
	for _, job := range jobs {
		terms[job] = &Terms{}
	}
	for to, missing := r.Size, len(terms); to > 0 && missing > 0; {
		from := (to - 1) / protocol.BundleEntries * protocol.BundleEntries
		err := r.Entries(ctx, from, to, func(i uint64, text []byte) error {
			e, err := protocol.DecodeLogEntry(text)
			switch w := e.What.(type) {
			case *protocol.AnnouncedAgreement:
				if t := terms[w.Job]; t != nil {
					t.Agreement, t.Entries[0], missing = w, i, missing-1
				}
			case *protocol.AnnouncedBill:
				if t := terms[w.Job]; t != nil {
					t.Bill, t.Entries[1], t.Ended = w, i, e.Time
				}
			}
			return err
		})
		if err != nil {
			return nil, err
		}
		to = from
	}
	for _, t := range terms {
		t.OK = t.Agreement != nil && t.Check() == nil
	}
	return terms, nil
}

// Check returns an error if the bill does not follow from the agreement, which must exist.
func (t *Terms) Check() error {
	if t.Bill == nil {
		return nil
	}
	g, b := t.Agreement, t.Bill
	if got := g.Prices.Bill(b.Counted); got != b.Bill {
		return fmt.Errorf("the bill is wrong: at the agreed prices it should be %d credits, not %d", got.Total, b.Bill.Total)
	}
	if b.Counted.Memory != g.Memory || b.Counted.Inputs != g.Inputs || b.Counted.Reads != g.Reads {
		return errors.New("the bill's memory limit or inputs differ from the agreement")
	}
	return nil
}

// Chain is the sum of the bills of a chain's jobs.
type Chain struct {
	Job    task.JobID   `json:"job"`
	Bill   charter.Bill `json:"bill"`
	Billed int          `json:"billed"` // jobs that have ended
	Reused int          `json:"reused"` // jobs that cost nothing
	Jobs   []*Terms     `json:"jobs"`   // excluding reused jobs
	OK     bool         `json:"ok"`     // each bill follows from its agreement

	Steps []Step `json:"-"`
	Ran   int    `json:"-"` // jobs that were not reused
	Wrong error  `json:"-"` // describes the first incorrect bill
}

// Step is one step's part of a Chain.
type Step struct {
	Reused  int // jobs
	Credits uint64
}

// OfChain checks and adds up the bills of a chain's jobs.
func OfChain(ctx context.Context, r *publiclog.Reader, j protocol.JobView) (*Chain, error) {
	sum := &Chain{Job: j.Job, Reused: j.Chain.Reused, Jobs: []*Terms{}, Steps: make([]Step, len(j.Chain.Steps)), OK: true}
	var ids []task.JobID
	var steps []*Step // of each ID
	for i, s := range j.Chain.Steps {
		for _, round := range s.Rounds {
			if round.Reused {
				sum.Steps[i].Reused++
			} else {
				ids, steps = append(ids, round.Job), append(steps, &sum.Steps[i])
			}
		}
	}
	terms, err := Find(ctx, r, ids...)
	if err != nil {
		return nil, err
	}
	sum.Ran = len(ids)
	for i, id := range ids {
		if t := terms[id]; t.Agreement != nil {
			sum.add(t, steps[i])
		}
	}
	return sum, nil
}

func (c *Chain) add(t *Terms, step *Step) {
	c.Jobs = append(c.Jobs, t)
	if t.Bill != nil {
		sum, b := &c.Bill, t.Bill.Bill
		sum.Work += b.Work
		sum.Memory += b.Memory
		sum.Transfer += b.Transfer
		sum.Storage += b.Storage
		sum.Total += b.Total
		step.Credits += b.Total
		c.Billed++
	}
	if c.OK && !t.OK {
		c.OK, c.Wrong = false, fmt.Errorf("job %s: %w", t.Agreement.Job, t.Check())
	}
}
