package referee

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/fsutil/userdir"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

const (
	recordFormat   = 2
	recordLifetime = 365 * 24 * time.Hour
	maxRecordBytes = 1 << 30
)

// record is what this machine knows about a job's samples. It is saved before a draw meets any results, so that
// restarting a command gives the liars no second chance. See docs/build/layouts.md.
type record struct {
	Format int                    `json:"format"`
	Spec   task.Digest            `json:"spec,omitzero"`
	Strict bool                   `json:"strict,omitempty"` // see protocol.Refereeing
	Sample uint64                 `json:"sample,omitempty"` // the size that was chosen at submission
	Seed   task.Digest            `json:"seed,omitzero"`    // the secret from which every draw follows
	Levels map[uint8]*levelRecord `json:"levels,omitempty"`
}

// levelRecord is the state of one level's latest sample.
type levelRecord struct {
	Round validation.Round `json:"round"`
	Root  task.Digest      `json:"root,omitzero"`  // of the results that the round's draw has met
	Below task.Digest      `json:"below,omitzero"` // the root of the level that a reduction read
	Rate  float64          `json:"rate,omitempty"` // at which a stream draws the job's tasks

	Tasks    uint64      `json:"tasks,omitempty"` // this and the following are as in protocol.Statement
	Units    uint64      `json:"units,omitempty"`
	Unit     string      `json:"unit,omitempty"`
	Sample   uint64      `json:"sample"`
	Targeted uint64      `json:"targeted,omitempty"`
	Disputed uint64      `json:"disputed,omitempty"`
	Wanted   uint64      `json:"wanted"`         // the sample's intended size; 0 until the sample has ended
	Focus    task.Digest `json:"focus,omitzero"` // see focus.key; format 1 has none, so its samples are finished anew
	Why      string      `json:"why,omitempty"`  // why it proves nothing
	Wrong    []Mismatch  `json:"wrong,omitempty"`

	Suspects []uint64               `json:"suspects,omitempty"` // tasks that had a wrong result in any round
	Liars    []string               `json:"liars,omitempty"`    // the accounts that returned those
	Own      map[uint64]own         `json:"own,omitempty"`      // the tasks that this machine has computed, at level 0
	Parts    map[string]task.Digest `json:"parts,omitempty"`    // its answers for single units, by place

	fresh bool // the sample was finished by this command
}

// matched reports whether the sample was finished, and found nothing wrong.
func (x *levelRecord) matched() bool { return x.Wanted > 0 && x.Why == "" && len(x.Wrong) == 0 }

func (x *levelRecord) convict(wrong []Mismatch) {
	x.Wrong = wrong
	for _, m := range wrong {
		x.Suspects, x.Liars = append(x.Suspects, m.Index), append(x.Liars, m.Accounts...)
	}
	x.Suspects = slices.Compact(slices.Sorted(slices.Values(x.Suspects)))
	x.Liars = slices.Compact(slices.Sorted(slices.Values(x.Liars)))
}

// certificate returns what the cluster is told of the sample. One before version 5 knows no units but tasks.
func (x *levelRecord) certificate(version uint16) protocol.Certificate {
	c := protocol.Certificate{Round: uint8(x.Round), Refuted: hasLies(x.Wrong)}
	if x.Unit == "" {
		c.Sample = x.Sample
	} else if version >= 5 && x.Units >= x.Tasks {
		c.Sample, c.Units = x.Sample, x.Units
	}
	return c
}

// own is this machine's result for a task.
type own struct {
	protocol.Outcome
	Work  uint64          `json:"work"`
	Files task.OutputList `json:"files,omitempty"` // only if a program compares results
}

func recordDir() string { return filepath.Join(userdir.Data(), "samples") }

func recordPath(id task.JobID) string { return filepath.Join(recordDir(), id.String()+".json") }

// loadRecord returns a job's record, which is empty if the file is missing or damaged.
func loadRecord(id task.JobID) *record {
	b, _ := fsutil.ReadSmall(context.Background(), recordPath(id), maxRecordBytes)
	return decodeRecord(b)
}

func decodeRecord(b []byte) *record {
	rec := &record{}
	if json.Unmarshal(b, rec) != nil || rec.Format < 1 || rec.Format > recordFormat {
		return &record{}
	}
	return rec
}

func (rec *record) save(id task.JobID) error {
	rec.Format = recordFormat
	b, err := json.Marshal(rec)
	if err == nil {
		err = os.MkdirAll(recordDir(), 0o700)
	}
	if err != nil {
		return err
	}
	return fsutil.WriteFileAtomic(recordPath(id), b, 0o600)
}

func (rec *record) level(level uint8) *levelRecord {
	if rec.Levels == nil {
		rec.Levels = map[uint8]*levelRecord{}
	}
	if rec.Levels[level] == nil {
		rec.Levels[level] = &levelRecord{}
	}
	if rec.Levels[level].Own == nil {
		rec.Levels[level].Own = map[uint64]own{}
	}
	if rec.Levels[level].Parts == nil {
		rec.Levels[level].Parts = map[string]task.Digest{}
	}
	return rec.Levels[level]
}
