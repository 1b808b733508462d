package publisher

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"os"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// errata.ndjson lists the results that turned out to be wrong after their release. The corrected outputs lie where users
// read them, and the originals in originals/, because the roots cover those. Before format 3, the originals stayed in
// place, and the corrections were in errata/.

// ErratumLine is one line of errata.ndjson.
type ErratumLine struct {
	Level uint8             `json:"level"`
	Index uint64            `json:"index"`
	Was   protocol.Outcome  `json:"was"`
	Now   protocol.Outcome  `json:"now"`
	By    protocol.TaskName `json:"by"` // whose result the right one is
	Files task.OutputList   `json:"files,omitempty"`
}

// ManifestErrata says what a folder holds of them.
type ManifestErrata struct {
	Count  uint64      `json:"count"`
	Digest task.Digest `json:"digest"` // of errata.ndjson
}

func errataFolder(level uint8, index uint64) string {
	return fmt.Sprintf("%s/%d/%010d", errataName, level, index)
}

func originalsFolder(level uint8, index uint64) string {
	return fmt.Sprintf("%s/%d/%010d", originalsName, level, index)
}

// check refuses a line that cannot be.
func (e *ErratumLine) check(spec *task.JobSpec) error {
	if e.Level >= spec.Levels() || e.Index >= spec.Count(e.Level) {
		return fmt.Errorf("the job has no task %d at level %d", e.Index, e.Level)
	}
	if err := e.Files.Check(); err != nil {
		return err
	}
	if got := e.Files.Digest(); got != e.Now.Output || e.Was == e.Now {
		return fmt.Errorf("task %d of level %d: its file list has digest %s, but the corrected result has %s", e.Index, e.Level, got, e.Now.Output)
	}
	return nil
}

// maxErrata bounds errata.ndjson, in bytes.
const maxErrata = 1 << 30

// errata are the corrections of a job. The zero value has none.
type errata map[taskAt]*ErratumLine

type taskAt struct {
	level uint8
	index uint64
}

func decodeErrata(b []byte, spec *task.JobSpec) (errata, error) {
	all := errata{}
	for line := range bytes.Lines(b) {
		e := &ErratumLine{}
		err := json.Unmarshal(line, e)
		if err := cmp.Or(err, e.check(spec)); err != nil {
			return nil, err
		}
		all[taskAt{e.Level, e.Index}] = e
	}
	return all, nil
}

// apply returns the correction of a result, or the result itself if it has none.
func (all errata) apply(level uint8, l *ResultLine) *ResultLine {
	e := all[taskAt{level, l.Index}]
	if e == nil {
		return l
	}
	right := &ResultLine{Index: l.Index, Verdict: protocol.VerdictAccepted, Exit: e.Now.Exit, Ended: e.Now.Exit.String(), Output: e.Now.Output, Files: e.Files}
	if right.Exit == task.ExitFailed {
		right.Verdict = protocol.VerdictFailed
	}
	return right
}

// recount returns the tally of a level's corrected results, given that of its originals.
func (all errata) recount(root *os.Root, level uint8, original *tally) (*tally, error) {
	if len(all) == 0 {
		return original, nil
	}
	t := &tally{tasks: original.tasks}
	return t, readResults(root, resultsName(level), t.tasks, func(l *ResultLine) error { return t.add(all.apply(level, l)) })
}

// errata checks errata.ndjson, and returns the corrections that it lists.
func (v *verifier) errata(m *Manifest, spec *task.JobSpec) errata {
	if m.Errata == nil || spec == nil {
		return nil
	}
	b, _ := v.readChecked(errataLinesName, maxErrata, m.Errata.Digest)
	all, err := decodeErrata(b, spec)
	if err != nil {
		v.report.add(errataLinesName, "%v", err)
	}
	return all
}
