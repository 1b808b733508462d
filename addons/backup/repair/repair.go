// Package repair puts back the blobs that a cluster has lost. It runs on the operator's machine, and takes good copies
// from files or computes them again. Coordinators check each upload against its digest, so no repair can change a result.
package repair

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/sweep"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/account"
	"github.com/sheafgrid/sheaf/publisher/referee"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/sheaves"
)

// Repair is one run of sheaf operator repair.
type Repair struct {
	Account *account.Account // of an admin
	Scratch string           // an empty directory
	Say     func(format string, args ...any)

	lost    []protocol.Loss
	copies  map[task.Digest]source
	referee *referee.Referee
}

// Report is the outcome of a repair.
type Report struct {
	Repaired []protocol.Loss `json:"repaired"`
	Lost     []Failure       `json:"lost"`
}

// Failure is a loss that could not be repaired.
type Failure struct {
	protocol.Loss
	Why string `json:"why"`
}

// settle is how long the coordinators get to update their lists of losses.
const settle = 3 * time.Second

// Run repairs what it can, with the copies under some paths. It goes on while it makes progress, because one repair can
// reveal further losses, or provide the input for another.
func (r *Repair) Run(ctx context.Context, paths []string) (report Report, err error) {
	for _, path := range paths {
		if _, err := os.Stat(path); err != nil {
			return report, fmt.Errorf("cannot look for copies: %w; check the path", err)
		}
	}
	r.copies, r.referee = map[task.Digest]source{}, referee.New(r.Account, referee.Config{})
	report.Repaired = []protocol.Loss{}
	for done := -1; done < len(report.Repaired) && pace.Sleep(ctx, settle); {
		done, report.Lost = len(report.Repaired), []Failure{}
		if err := r.list(ctx, report.Repaired); err != nil || len(r.lost) == 0 {
			return report, err
		}
		for _, path := range paths {
			if err := r.search(ctx, path); err != nil {
				return report, err
			}
		}
		for _, l := range r.lost {
			err := r.putBack(ctx, l)
			if protocol.HasCode(err, protocol.CodeNotAllowed) { // the same would go for every other loss
				return report, err
			}
			if err != nil {
				report.Lost = append(report.Lost, Failure{l, err.Error()})
				continue
			}
			r.Say("Repaired %s.", l)
			report.Repaired = append(report.Repaired, l)
		}
	}
	return report, ctx.Err()
}

// list collects the losses of all coordinators that answer, except those already repaired.
func (r *Repair) list(ctx context.Context, repaired []protocol.Loss) error {
	cluster, err := r.Account.View(ctx)
	if err != nil {
		return err
	}
	first, err := account.Get[protocol.StorageView](ctx, r.Account, protocol.PathStorage) // perhaps through a proxy
	all := first.Lost
	for _, m := range cluster.Members {
		var v protocol.StorageView
		soon, cancel := context.WithTimeout(ctx, 10*time.Second)
		if err := r.Account.Remote.GetSignedJSONAt(soon, m.URL, protocol.PathStorage, &v, r.Account.Key); err != nil {
			r.Say("Coordinator %s does not answer. If it is down, start it: it may have good copies.", m.Node)
		}
		cancel()
		all = append(all, v.Lost...)
	}
	slices.SortFunc(all, func(a, b protocol.Loss) int { return cmp.Compare(b.For, a.For) }) // unexplained ones last
	r.lost = nil
	for _, l := range all {
		same := func(o protocol.Loss) bool { return o.Area == l.Area && o.Digest == l.Digest }
		if !slices.ContainsFunc(r.lost, same) && !slices.ContainsFunc(repaired, same) {
			r.lost = append(r.lost, l)
		}
	}
	return err
}

func (r *Repair) putBack(ctx context.Context, l protocol.Loss) (err error) {
	switch {
	case l.Digest.IsZero(): // others are not told which file is lost
		err = protocol.Refuse(protocol.CodeNotAllowed, "only an admin may repair outputs; give an admin's key with --account")
	case r.has(l.Digest):
	case l.For == "":
		err = errors.New("the coordinators are still finding out what needs it; try again later")
	case l.Job.IsZero():
		err = errors.New("only the outputs of tasks can be recomputed")
	case l.Pack:
		err = r.repack(ctx, l)
	default:
		err = r.recompute(ctx, l, l.Task, l.Digest)
	}
	if err != nil {
		return err
	}
	c := r.copies[l.Digest]
	return r.Account.Remote.Upload(ctx, r.Account.Key, protocol.PathOperatorBlobs+l.Area+"/", l.Digest, c.size,
		func() (io.ReadCloser, error) { return c.open(ctx) })
}

// recompute runs a task of a loss's level to get one of its blobs, unless there is a copy already.
func (r *Repair) recompute(ctx context.Context, l protocol.Loss, i uint64, want task.Digest) error {
	if r.has(want) {
		return nil
	}
	r.Say("Recomputing task %d of job %s.", i, l.Job)
	o, err := r.referee.Rerun(ctx, l.Job, l.Level, i)
	if err != nil {
		return fmt.Errorf("task %d cannot run on this machine: %w", i, err)
	}
	for _, b := range append(o.Contents, o.Outputs.Encode(), o.Trail.Encode()) {
		// A lost list hides further losses, so keep all outputs. Those of a whole chunk might not fit.
		if d := task.Sum(b); !l.Pack || d == want || r.isLost(d) || len(b) <= sheaves.MaxPacked {
			err = cmp.Or(err, r.save(d, from(bytes.NewReader(b))))
		}
	}
	if err == nil && !r.has(want) {
		err = fmt.Errorf("task %d gives different bytes on this machine", i)
	}
	return err
}

// repack rebuilds a pack from its tasks' outputs.
func (r *Repair) repack(ctx context.Context, l protocol.Loss) error {
	b, err := r.Account.Read(ctx, protocol.PathBlobs+l.Sheaf.String(), sheaves.MaxBytes)
	if err != nil {
		return err
	}
	sheaf, err := sheaves.Decode(b)
	if err != nil {
		return err
	}
	return r.save(l.Digest, func(w io.Writer) error {
		return sweep.WritePack(ctx, w, sheaf, func(ctx context.Context, i uint64, d task.Digest, _ int64) ([]byte, error) {
			var b bytes.Buffer
			err := r.recompute(ctx, l, i, d)
			if err == nil {
				err = r.copies[d].copyTo(ctx, &b)
			}
			return b.Bytes(), err
		})
	})
}
