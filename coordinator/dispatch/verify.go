package dispatch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/private"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

// emptyOutputs is the list of a program that left nothing behind.
var emptyOutputs = task.OutputList{}.Digest()

// verify turns the host's reports into what the log records. A report that does not hold is refused by itself: the
// attempt is given back, and the others go on. An error means that something here could not be read; the whole exchange
// is to be repeated.
func (d *Dispatcher) verify(ctx context.Context, c *contact) error {
	for i := range c.returned {
		r := &c.exchange.Reports[i]
		if r.Log != nil && c.returned[i].known {
			d.keepLog(c.request.Key, &c.returned[i].task, r.Log)
		}
		if r.Failure != protocol.FailureNone && c.returned[i].known {
			d.keepStop(&c.returned[i].task, r)
		}
		entry := state.Report{Attempt: r.Attempt, Failure: r.Failure}
		if n := len(r.Refuted); n > 0 && r.Failure == protocol.FailureNone {
			entry.Refuted = r.Refuted[:min(n, protocol.MaxRefuted)] // Apply knows whether the host may say that
		} else if r.Failure == protocol.FailureNone {
			why, err := d.verifyResult(ctx, c, r, &c.returned[i])
			if errors.Is(err, errNoIndex) {
				// The result cannot be checked (T1), and must not hold up the host. A report of no attempt is answered
				// with AckGone, and the host's next exchange drops the attempt without blame.
				c.reports = append(c.reports, state.Report{})
				continue
			}
			if err != nil {
				return err
			}
			entry.Exit, entry.Work, entry.Output = r.Exit, r.Work, c.returned[i].list.Digest
			if why != nil {
				entry = d.refuse(c, r.Attempt, why)
			} else if len(r.States) > 0 {
				entry.Trail = c.keepTrail(r, &c.returned[i])
			}
		} else if !r.Failure.Valid() {
			entry = state.Report{Attempt: r.Attempt, Failure: protocol.FailureEngine}
		} else {
			d.log.Info("an attempt produced no result", "host", c.request.Key, "attempt", r.Attempt, "failure", r.Failure.String(), "note", quantity.Clip(r.Note, protocol.MaxNote))
		}
		c.reports = append(c.reports, entry)
	}
	return nil
}

// secureOutputs returns once a majority has the outputs of the reports: those that came along, and those that were
// uploaded. The two take a round trip each, so they run at the same time.
func (d *Dispatcher) secureOutputs(ctx context.Context, c *contact) error {
	store := func() error {
		if err := d.outputs.PutBatch(ctx, c.outputs); err != nil {
			return storageRefusal(err)
		}
		return nil
	}
	if len(c.uploads) == 0 {
		return store()
	}
	stored := make(chan error, 1)
	go func() { stored <- store() }()
	err := d.checkUploads(ctx, c)
	return cmp.Or(err, <-stored)
}

// mostBeyond is by how much the work of a program can pass its limit, where that ends it: one call may count four for
// each byte of 4 GiB, and a native program runs on until it is looked at. Who says more wants to be paid for nothing.
const mostBeyond = 1 << 36

// verifyResult checks a result against its task (T1) and its outputs against their digests and limits, and collects
// those that came along.
func (d *Dispatcher) verifyResult(ctx context.Context, c *contact, r *protocol.Report, at *returned) (why, err error) {
	if !at.known {
		return nil, nil // Apply says what became of it; its outputs are of no use
	}
	sum, err := d.sumOf(ctx, &at.task)
	if err != nil {
		return nil, err
	}
	if sum != r.Task && !r.Uploaded {
		return fmt.Errorf("T1: the report does not match the assigned task"), nil
	}
	limits := at.task.spec.LimitsOf(at.task.level)
	most := limits.Work
	if r.Exit == task.ExitWorkLimit {
		most = min(most+mostBeyond, task.MaxWork)
	}
	if !r.Exit.Valid() || r.Work > most {
		return fmt.Errorf("invalid exit code (%d) or amount of work (%d)", r.Exit, r.Work), nil
	}
	if r.Exit.Trap() && at.list.Digest != emptyOutputs {
		return fmt.Errorf("a task that trapped cannot have outputs"), nil
	}
	if err := checkTrail(r, &at.task); err != nil {
		return err, nil
	}
	at.list.Group = state.OutputGroup(at.task.stage, at.task.i)
	list, err := task.ReadOutputList(r.Outputs, c.list)
	if err != nil {
		return err, nil
	}
	c.list = list
	if most := at.task.spec.MaxOutputs(at.task.level); len(list) > most {
		return fmt.Errorf("the task has %d outputs, but the reduction can read at most %d per task", len(list), most), nil
	}
	if program, _ := at.task.spec.Examiner(); !program.IsZero() {
		if err := list.Under(task.ReferenceDir); err != nil {
			return fmt.Errorf("the result could not be checked: %w", err), nil
		}
	}
	if size := list.Size(); uint64(size) > limits.Output {
		return fmt.Errorf("the outputs total %d bytes; the limit is %d", size, limits.Output), nil
	}
	if !r.Uploaded && (len(r.Inline) > 0 || list.Size() <= protocol.MaxInline) {
		return collect(c, r, at, list), nil
	}
	c.outputs = append(c.outputs, at.list) // also if it is known, so that the answer takes as long as another's (T3)
	if !r.Uploaded {                       // a gateway has recorded such a result's files as they arrived
		c.uploads = append(c.uploads, upload{report: len(c.reports), files: d.withReceipts(r.Attempt, at.task.stage, list)})
	}
	return nil, nil
}

// checkTrail refuses what a program cannot have gone through. What states they were, nobody can tell before they are
// asked for.
func checkTrail(r *protocol.Report, at *assigned) error {
	if len(r.States) == 0 {
		return nil
	}
	if task.PlatformOf(at.spec.MeterOf(at.level)).Native() {
		return fmt.Errorf("a native program cannot have checkpoints")
	}
	t, err := task.DecodeTrail(r.States)
	if err == nil && !t.Fits(r.Work) {
		err = fmt.Errorf("%d checkpoints, one every %d instructions, are inconsistent with the reported work of %d instructions", len(t.States), t.Every, r.Work)
	}
	return err
}

// keepTrail stores what a program went through with its outputs, and returns the trail's digest. It does so for a
// repeated result, too: whoever returned it first may have gone another way (T3: the answer takes as long).
func (c *contact) keepTrail(r *protocol.Report, at *returned) task.Digest {
	if !at.known {
		return task.Digest{} // Apply says what became of it
	}
	trail := storage.SmallOf(r.States)
	trail.Group = at.list.Group
	c.outputs = append(c.outputs, trail)
	return trail.Digest
}

// collect takes the outputs that came along with a report. Each host must send them, also where an equal result was
// accepted before: else it could guess one, and learn from the answer whether others returned it (T3).
func collect(c *contact, r *protocol.Report, at *returned, list task.OutputList) (why error) {
	if len(r.Inline) != len(list) {
		return fmt.Errorf("%d outputs are listed, but %d were sent", len(list), len(r.Inline))
	}
	before, total := len(c.outputs), 0
	c.outputs = append(c.outputs, at.list)
	for i, b := range r.Inline {
		total += len(b)
		blob := storage.SmallOf(b)
		blob.Group = at.list.Group
		if int64(len(b)) != list[i].Size || blob.Digest != list[i].Digest {
			why = fmt.Errorf("output %q does not match its listed size or digest", list[i].Name)
		}
		c.outputs = append(c.outputs, blob)
	}
	if total > protocol.MaxInline {
		why = fmt.Errorf("inline outputs total %d bytes, but the limit is %d; upload them separately", total, protocol.MaxInline)
	}
	if why != nil || at.held {
		clear(c.outputs[before:])
		c.outputs = c.outputs[:before]
	}
	if why == nil && at.held {
		c.outputs = append(c.outputs, at.list)
	}
	return why
}

// upload is a reported result whose outputs were uploaded before.
type upload struct {
	report int // index in contact.reports
	files  task.OutputList
}

// withReceipts returns a copy of a list, with the receipts for its files. Without them, a host could claim any file whose
// digest it knows as its own output: to be paid for another host's work, or to read a private file.
func (d *Dispatcher) withReceipts(attempt task.AttemptID, stage task.StageID, list task.OutputList) task.OutputList {
	var receipts task.OutputList
	d.node.View(func(s *state.State) {
		if s.MayLackReceipts(stage) {
			return
		}
		for _, f := range list {
			receipts = append(receipts, task.OutputFile{Name: f.Name, Digest: private.AttemptReceipt(s, attempt, f.Digest).Digest})
		}
	})
	return append(receipts, list...)
}

// checkUploads refuses the reports whose outputs were not uploaded. It asks about all reports together, since each
// question goes to the other coordinators. The questions start small and double, so that a long list of invented
// outputs costs little.
func (d *Dispatcher) checkUploads(ctx context.Context, c *contact) error {
	for step := 4; len(c.uploads) > 0; step *= 2 {
		var digests []task.Digest
		for _, u := range c.uploads {
			for _, f := range u.files[:min(step, len(u.files))] {
				digests = append(digests, f.Digest)
			}
		}
		missing, err := d.outputs.Missing(ctx, digests)
		if err != nil {
			return storageRefusal(err)
		}
		lacks := make(map[task.Digest]bool, len(missing))
		for _, digest := range missing {
			lacks[digest] = true
		}
		pending := c.uploads[:0]
		for _, u := range c.uploads {
			asked := min(step, len(u.files))
			at := slices.IndexFunc(u.files[:asked], func(f task.OutputFile) bool { return lacks[f.Digest] })
			switch {
			case at >= 0:
				c.reports[u.report] = d.refuse(c, c.reports[u.report].Attempt, fmt.Errorf("output %q was not uploaded", u.files[at].Name))
			case asked < len(u.files):
				pending = append(pending, upload{u.report, u.files[asked:]})
			}
		}
		c.uploads = pending
	}
	return nil
}

// refuse logs why a report does not count, and returns its entry.
func (d *Dispatcher) refuse(c *contact, attempt task.AttemptID, why error) state.Report {
	d.log.Warn("rejected a report", "host", c.request.Key, "attempt", attempt, "why", why)
	return state.Report{Attempt: attempt, Refused: true}
}
