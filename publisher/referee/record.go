package referee

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"time"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/fsutil/userdir"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

const (
	recordFormat   = 1
	recordLifetime = 365 * 24 * time.Hour
	maxRecordBytes = 1 << 30
)

// record is what this machine knows about a job's samples. It is saved before a draw meets any results, so that
// restarting a command gives the liars no second chance. See docs/reference/formats.md.
type record struct {
	Format int                    `json:"format"`
	Spec   task.Digest            `json:"spec,omitzero"`
	Strict bool                   `json:"strict,omitempty"` // see protocol.Refereeing
	Sample uint64                 `json:"sample,omitempty"` // the size that was chosen at submission
	Seed   task.Digest            `json:"seed,omitzero"`    // the secret from which every draw follows
	Levels map[uint8]*levelRecord `json:"levels,omitempty"`

	Undrawn bool `json:"undrawn,omitempty"` // see Config.Stream
}

// levelRecord is the state of one level's latest sample.
type levelRecord struct {
	Round    validation.Round `json:"round"`
	Root     task.Digest      `json:"root,omitzero"`  // of the results that the round's draw has met
	Below    task.Digest      `json:"below,omitzero"` // the root of the level that a reduction read
	Sample   uint64           `json:"sample"`         // tasks that matched, before the first unfinished one
	Wanted   uint64           `json:"wanted"`         // the sample's intended size; 0 until the sample has ended
	Why      string           `json:"why,omitempty"`  // why it is smaller
	Wrong    []Mismatch       `json:"wrong,omitempty"`
	Suspects []uint64         `json:"suspects,omitempty"` // tasks that had a wrong result in any round
	Own      map[uint64]own   `json:"own,omitempty"`      // what this machine has computed, at level 0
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
	if json.Unmarshal(b, rec) != nil || rec.Format != recordFormat {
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
	return rec.Levels[level]
}
