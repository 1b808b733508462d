// Package verify checks a whole public log. It reads proved entries with package publiclog, passes them to package
// audit, and can compare them with the evidence that the cluster stores for its results.
package verify

import (
	"context"
	"fmt"
	"math"

	"github.com/sheafgrid/sheaf/addons/commons/audit"
	"github.com/sheafgrid/sheaf/internal/integrity/publiclog"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/sheaves"
)

// Report is the result of verifying a log.
type Report struct {
	OK       bool                  `json:"ok"`
	Origin   string                `json:"cluster"`
	Key      string                `json:"key"`
	Size     uint64                `json:"entries"`
	Root     task.Digest           `json:"root"`
	Since    *uint64               `json:"since,omitempty"`   // entries of the earlier checkpoint
	Read     uint64                `json:"read"`              // entries that were proved
	Unknown  uint64                `json:"unknown,omitempty"` // entries of kinds that this program does not know
	Checked  audit.Tally           `json:"checked"`
	Evidence *Evidence             `json:"evidence,omitempty"`
	Problems []audit.Contradiction `json:"problems,omitempty"`
	More     int                   `json:"more_problems,omitempty"`

	claims *audit.Evidence        // what the log says about results
	keys   map[uint64]task.Digest // the keys of the random draws, by epoch
}

// maxProblems is how many problems a report lists. Further problems are only counted.
const maxProblems = 100

// Log audits the entries from number since on, or all entries if since is nil. With gather, the report also retains
// what CompareEvidence needs. Contradictions between entries are listed in the report, and are not errors.
func Log(ctx context.Context, r *publiclog.Reader, since *uint64, gather bool, progress func(done, all uint64)) (*Report, error) {
	v := &Report{OK: true, Origin: r.Origin, Key: r.Key, Size: r.Size, Root: r.Root, Since: since}
	var from uint64
	if since != nil {
		from = *since
	}
	check := audit.New(from, v.add)
	if gather {
		v.claims = check.Gather()
	}
	err := r.Entries(ctx, from, r.Size, func(_ uint64, text []byte) error {
		v.Read++
		if v.Read%1000 == 0 {
			progress(v.Read, r.Size-from)
		}
		check.Read(text)
		return nil
	})
	check.End(r.Origin)
	v.Unknown, v.Checked, v.keys = check.Unknown, check.Tally(), check.Keys()
	return v, err
}

func (v *Report) add(c audit.Contradiction) {
	v.OK = false
	if len(v.Problems) == maxProblems {
		v.More++
		return
	}
	v.Problems = append(v.Problems, c)
}

// Evidence counts the results of comparing the log with the sheaves that the cluster stores.
type Evidence struct {
	Chunks    uint64 `json:"chunks"`               // chunks of tasks whose sheaves were compared
	Missing   uint64 `json:"missing,omitempty"`    // chunks whose sheaves are not stored yet
	Forgotten uint64 `json:"forgotten,omitempty"`  // chunks of jobs that were deleted, according to the log
	Private   uint64 `json:"private,omitempty"`    // chunks of jobs that the reader may not see
	Lots      uint64 `json:"lots_drawn,omitempty"` // random draws that were repeated
	Waiting   uint64 `json:"lots_waiting,omitempty"`
	Checked   uint64 `json:"checked,omitempty"` // results that a spot check confirmed
}

// faultLottery means that a result was drawn for a spot check, but was not checked.
const faultLottery = "unfair lottery"

// CompareEvidence downloads the sheaf of every chunk that the log mentions, compares it with the log, and repeats its
// random draws. Log must have been called with gather.
func (v *Report) CompareEvidence(ctx context.Context, from publisher.Source) error {
	var lots publisher.Lots
	for epoch, key := range v.keys {
		if epoch <= math.MaxUint32 {
			lots.Add(uint32(epoch), key)
		}
	}
	v.Evidence = &Evidence{}
	privacy := map[task.JobID]*task.Privacy{}
	err := v.claims.Chunks(func(job task.JobID, level uint8, first uint64) error {
		if v.claims.Forgotten(job) {
			v.Evidence.Forgotten++
			return nil
		}
		page, err := from.Sheaves(ctx, job, level, first, 1)
		if protocol.HasCode(err, protocol.CodeNotAllowed) {
			v.Evidence.Private++
			return nil
		}
		if page.Private && privacy[job] == nil {
			privacy[job], err = privacyOf(ctx, from, job)
		}
		var sheaf *sheaves.Sheaf
		if err == nil || protocol.HasCode(err, protocol.CodeNotFound) && !page.Private {
			sheaf, err = wholeSheaf(ctx, from, page, job, level, first)
		}
		if err != nil {
			return fmt.Errorf("evidence for level %d of job %s, starting at task %d: %w", level, job, first, err)
		}
		if sheaf == nil {
			v.Evidence.Missing++
			return nil
		}
		v.Evidence.Chunks++
		entry := v.claims.Hold(sheaf, privacy[job])
		for i := range sheaf.Tasks {
			if sheaf.Bound == 0 {
				break
			}
			if err := lots.Check(sheaf, first+uint64(i)); err != nil {
				v.add(audit.Contradiction{Entry: entry, Fault: faultLottery, Text: fmt.Sprintf("task %d of level %d of job %s: %v", first+uint64(i), level, job, err)})
			}
		}
		return nil
	})
	v.Evidence.Lots, v.Evidence.Waiting, v.Evidence.Checked = lots.Drawn, lots.Waiting, lots.Checked
	return err
}

func privacyOf(ctx context.Context, from publisher.Source, job task.JobID) (*task.Privacy, error) {
	b, err := from.Spec(ctx, job)
	if err != nil {
		return nil, err
	}
	spec, err := protocol.DecodeSpec(b)
	if err != nil {
		return nil, err
	}
	return spec.Private, nil
}

// wholeSheaf downloads a chunk's sheaf and merges it with the sheaves of late tasks. It returns nil if any task is
// missing.
func wholeSheaf(ctx context.Context, from publisher.Source, page protocol.SheafPage, job task.JobID, level uint8, first uint64) (*sheaves.Sheaf, error) {
	var whole *sheaves.Sheaf
	for _, view := range page.Sheaves {
		if view.First != first {
			continue
		}
		b, err := from.Blob(ctx, view.Sheaf, sheaves.MaxBytes)
		if err != nil {
			return nil, err
		}
		part, err := sheaves.Decode(b)
		if err == nil && (task.Sum(b) != view.Sheaf || part.Job != job || part.Level != level || part.First != first) {
			err = fmt.Errorf("%s is not the expected sheaf", view.Sheaf)
		}
		if err == nil && whole != nil {
			part, err = sheaves.Merge(whole, part)
		}
		if err != nil {
			return nil, err
		}
		whole = part
	}
	for i := 0; whole != nil && i < len(whole.Tasks); i++ {
		if whole.Tasks[i].Missing {
			return nil, nil
		}
	}
	return whole, nil
}
