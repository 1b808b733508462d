package publiclog

import (
	"context"
	"errors"
	"fmt"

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

// Terms returns the terms of each job. It reads the log backwards until it has found all their agreements.
func (r *Reader) Terms(ctx context.Context, jobs ...task.JobID) (map[task.JobID]*Terms, error) {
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

// ChainBill is the sum of the bills of a chain's jobs.
type ChainBill struct {
	Job    task.JobID   `json:"job"`
	Bill   charter.Bill `json:"bill"`
	Billed int          `json:"billed"` // jobs that have ended
	Reused int          `json:"reused"` // jobs that cost nothing
	Jobs   []*Terms     `json:"jobs"`   // excluding reused jobs
	OK     bool         `json:"ok"`     // each bill follows from its agreement

	Steps []StepBill `json:"-"`
	Ran   int        `json:"-"` // jobs that were not reused
	Wrong error      `json:"-"` // describes the first incorrect bill
}

// StepBill is one step's part of a ChainBill.
type StepBill struct {
	Reused  int // jobs
	Credits uint64
}

// ChainBill checks and adds up the bills of a chain's jobs.
func (r *Reader) ChainBill(ctx context.Context, j protocol.JobView) (*ChainBill, error) {
	sum := &ChainBill{Job: j.Job, Reused: j.Chain.Reused, Jobs: []*Terms{}, Steps: make([]StepBill, len(j.Chain.Steps)), OK: true}
	var ids []task.JobID
	var steps []*StepBill // of each ID
	for i, s := range j.Chain.Steps {
		for _, round := range s.Rounds {
			if round.Reused {
				sum.Steps[i].Reused++
			} else {
				ids, steps = append(ids, round.Job), append(steps, &sum.Steps[i])
			}
		}
	}
	terms, err := r.Terms(ctx, ids...)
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

func (c *ChainBill) add(t *Terms, step *StepBill) {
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
