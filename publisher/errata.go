package publisher

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Results that turned out to be wrong after their release stay in a fetched folder, as the job's root is over them. The
// right ones are listed in errata.ndjson, with their outputs in the folder errata.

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

func decodeErratum(line []byte, spec *task.JobSpec) (e ErratumLine, err error) {
	if err := json.Unmarshal(line, &e); err != nil {
		return e, err
	}
	return e, e.check(spec)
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

// errata brings the right results of what turned out to be wrong. held are the levels whose outputs the folder has.
func (f *fetcher) errata(ctx context.Context, held []outputs) (*ManifestErrata, error) {
	var lines bytes.Buffer
	m := &ManifestErrata{}
	for from, done := uint64(0), f.view.Errata == 0; !done; {
		page, err := f.source.Errata(ctx, f.job, from, protocol.MaxPage)
		if err != nil {
			return nil, err
		}
		if !page.Done && page.Next <= from {
			return nil, wrongAnswer("the page of errata starting at %d is followed by a page starting at %d", from, page.Next)
		}
		for _, v := range page.Errata {
			e, err := f.erratum(ctx, v, held)
			if err != nil {
				return nil, fmt.Errorf("task %d of level %d: %w", v.Index, v.Level, err)
			}
			if err := encodeLine(&lines, e); err != nil {
				return nil, err
			}
			m.Count++
		}
		from, done = page.Next, page.Done
	}
	if m.Count == 0 {
		return nil, nil
	}
	m.Digest = task.Sum(lines.Bytes())
	return m, f.dir.write(errataLinesName, true, lines.Bytes())
}

func (f *fetcher) erratum(ctx context.Context, v protocol.ErratumView, held []outputs) (*ErratumLine, error) {
	page, err := f.source.Results(ctx, v.By.Job, 0, v.By.Task, 1)
	if err != nil {
		return nil, err
	}
	if len(page.Results) != 1 || page.Results[0].Index != v.By.Task {
		return nil, wrongAnswer("the corrected result should come from task %d of job %s, but that task has no result", v.By.Task, v.By.Job)
	}
	e := &ErratumLine{Level: v.Level, Index: v.Index, Was: v.Was, Now: v.Now, By: v.By, Files: page.Results[0].Files}
	if err := e.check(f.spec); err != nil {
		return nil, wrongAnswer("%v", err)
	}
	if !holds(held, e.Level) {
		return e, nil
	}
	f.meter.count(func(p *Progress) {
		p.AllFiles += uint64(len(e.Files))
		p.AllBytes += e.Files.Size()
	})
	return e, f.files(ctx, errataFolder(e.Level, e.Index), e.Files, wanted{job: v.By.Job, index: v.By.Task})
}

func holds(held []outputs, level uint8) bool {
	return slices.ContainsFunc(held, func(o outputs) bool { return o.level == level })
}

// errata checks errata.ndjson, and the outputs that it lists.
func (v *verifier) errata(ctx context.Context, m *Manifest, spec *task.JobSpec, held []outputs) error {
	if m.Errata == nil || spec == nil {
		return nil
	}
	b, ok := v.readChecked(errataLinesName, maxErrata, m.Errata.Digest)
	if !ok {
		return nil
	}
	c := outputCheck{verifier: v}
	for line := range bytes.Lines(b) {
		v.report.Errata++
		e, err := decodeErratum(line, spec)
		if err != nil {
			v.report.add(errataLinesName, "line %d: %v", v.report.Errata, err)
			return nil
		}
		if !holds(held, e.Level) || len(e.Files) == 0 {
			continue
		}
		if err := c.files(ctx, errataFolder(e.Level, e.Index), e.Files); err != nil {
			return err
		}
	}
	return nil
}

// maxErrata bounds errata.ndjson, in bytes.
const maxErrata = 1 << 30

// errataByTask are the corrections of one level.
type errataByTask map[uint64]*ErratumLine

// readErrata reads the corrections of a level.
func readErrata(root *os.Root, spec *task.JobSpec, level uint8) (errataByTask, error) {
	b, err := readRegular(root, errataLinesName, maxErrata)
	if err != nil {
		return nil, err
	}
	errata := errataByTask{}
	for line := range bytes.Lines(b) {
		e, err := decodeErratum(line, spec)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", errataLinesName, err)
		}
		if e.Level == level {
			errata[e.Index] = &e
		}
	}
	return errata, nil
}

// apply returns the correction of a result, or the result itself if it has none.
func (errata errataByTask) apply(l *ResultLine) *ResultLine {
	e := errata[l.Index]
	if e == nil {
		return l
	}
	right := &ResultLine{Index: l.Index, Verdict: protocol.VerdictAccepted, Exit: e.Now.Exit, Ended: e.Now.Exit.String(), Output: e.Now.Output, Files: e.Files}
	if right.Exit == task.ExitFailed {
		right.Verdict = protocol.VerdictFailed
	}
	return right
}
