package publisher

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// ErrNotVerified is wrapped by the error about a folder in which something is wrong. The report lists what.
var ErrNotVerified = errors.New("directory failed verification")

const maxProblems = 100

// Report says what Verify found.
type Report struct {
	Manifest *Manifest // nil where it cannot be read

	Released  uint64 // results of level 0
	Failed    uint64 // of Released: tasks that ended failed
	Errors    uint64 // of Released: the program ended with an error
	Empty     uint64 // of Failed and Errors: left no output
	Unreduced uint64 // tasks of the reduction that ended with an error, or failed
	Files     uint64 // outputs that are right
	Reduced   uint64 // of Files: of the reduction, not of tasks
	Bytes     int64  // of them

	Provisional uint64 // results that were not final: they are as they were fetched, and no root covers them
	TakenOver   uint64 // of Released: reused from earlier jobs, which have the evidence
	Errata      uint64 // results that turned out to be wrong since: the right ones are here, too
	Refuted     bool   // see Manifest.Refuted

	TrustedSites bool                   // the job let a trusted site's machines confirm each other
	Sites        []protocol.SiteResults // the results that were confirmed in that way

	// Of a job with a bound on wrong results:
	Checked uint64 // accepted results of level 0 that others confirmed, or that were settled
	Lots    uint64 // lots that were drawn again: all that had to be checked was
	Waiting uint64 // lots that cannot be drawn again yet: the key was not public, or the evidence not there

	Problems []Problem // the first 100
	More     int       // problems that are not listed
}

// Problem is one thing that is wrong in a folder.
type Problem struct {
	File string `json:"file"` // its name in the folder, with forward slashes; quoted where it cannot be shown
	Text string `json:"text"` // what is wrong
}

// String is the file with what is wrong with it.
func (p Problem) String() string { return p.File + ": " + p.Text }

func (r *Report) add(file, format string, args ...any) {
	if len(r.Problems) >= maxProblems {
		r.More++
		return
	}
	r.Problems = append(r.Problems, Problem{File: showName(file), Text: fmt.Sprintf(format, args...)})
}

func (r *Report) err() error {
	n := len(r.Problems) + r.More
	switch n {
	case 0:
		return nil
	case 1:
		return fmt.Errorf("%w: %s", ErrNotVerified, r.Problems[0])
	}
	return fmt.Errorf("%w: %s (and %d more problems)", ErrNotVerified, r.Problems[0], n-1)
}

func showName(name string) string {
	if strings.ContainsFunc(name, func(c rune) bool { return !unicode.IsPrint(c) || c == unicode.ReplacementChar }) {
		return strconv.QuoteToASCII(name)
	}
	return name
}

// tally is what the results of one level come to.
type tally struct {
	tasks    uint64 // of the level
	released uint64
	failed   uint64
	errors   uint64 // accepted, and the program ended with an error
	empty    uint64 // of the failed and the errors: left no output
	reused   uint64 // taken over from earlier jobs
	files    uint64
	bytes    int64
	stdout   int64 // of bytes, in standard outputs
	next     uint64
	tree     task.Tree
	sites    map[task.Key]uint64 // results that were confirmed within each site
}

// add takes the next result of the level, in task order.
func (t *tally) add(l *ResultLine) error {
	if err := l.check(t.tasks); err != nil {
		return err
	}
	if l.Index < t.next {
		return fmt.Errorf("task %d: out of order or duplicated", l.Index)
	}
	t.next = l.Index + 1
	t.released++
	if l.Verdict == protocol.VerdictFailed {
		t.failed++
	} else if l.Exit != 0 {
		t.errors++
	}
	if l.Exit != 0 && len(l.Files) == 0 || l.Verdict == protocol.VerdictFailed {
		t.empty++
	}
	if l.ReusedFrom != nil {
		t.reused++
	}
	if !l.Site.IsZero() {
		if t.sites == nil {
			t.sites = map[task.Key]uint64{}
		}
		t.sites[l.Site]++
	}
	t.files += uint64(len(l.Files))
	t.bytes += l.Files.Size()
	for _, f := range l.Files {
		if f.Name == task.OutputStdout {
			t.stdout += f.Size
		}
	}
	t.tree.Add(l.leaf())
	if t.bytes < 0 {
		return errors.New("the total output size overflows")
	}
	return nil
}

func (t *tally) complete() bool { return t.released == t.tasks }

// root is the level's root; there is none before all results are there.
func (t *tally) root() task.Digest {
	if !t.complete() {
		return task.Digest{}
	}
	return t.tree.Root()
}

// tallyResults reads a whole file of results, in the one form that encodeLine gives them, and passes each line to fn.
func tallyResults(r io.Reader, tasks uint64, fn func(*ResultLine) error) (*tally, error) {
	t, lines := &tally{tasks: tasks}, bufio.NewScanner(r)
	lines.Buffer(make([]byte, 32<<10), maxResultLine)
	lines.Split(scanWholeLines)
	var form bytes.Buffer
	n := 1
	for ; lines.Scan(); n++ {
		l := &ResultLine{}
		if err := json.Unmarshal(lines.Bytes(), l); err != nil {
			return t, fmt.Errorf("line %d: %w: %w", n, errBadLine, err)
		}
		form.Reset()
		if encodeLine(&form, l) != nil || !bytes.Equal(form.Bytes(), lines.Bytes()) {
			return t, fmt.Errorf("line %d: %w: not in the format that sheaf job fetch writes", n, errBadLine)
		}
		if err := t.add(l); err != nil {
			return t, fmt.Errorf("line %d: %w", n, err)
		}
		if fn == nil {
			continue
		}
		if err := fn(l); err != nil {
			return t, err
		}
	}
	err := lines.Err()
	if errors.Is(err, bufio.ErrTooLong) {
		err = fmt.Errorf("%w: longer than %d bytes", errBadLine, maxResultLine)
	}
	if errors.Is(err, errBadLine) {
		err = fmt.Errorf("line %d: %w", n, err)
	}
	return t, err
}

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

// readErrata calls fn for each corrected result of a level.
func readErrata(root *os.Root, spec *task.JobSpec, level uint8, fn func(ErratumLine) error) error {
	b, err := readRegular(root, errataLinesName, maxErrata)
	if err != nil {
		return err
	}
	for line := range bytes.Lines(b) {
		e, err := decodeErratum(line, spec)
		if err == nil && e.Level == level {
			err = fn(e)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", errataLinesName, err)
		}
	}
	return nil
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

// encodeLine writes a line's one form, with the newline.
func encodeLine(w io.Writer, v any) error {
	e := json.NewEncoder(w)
	e.SetEscapeHTML(false)
	return e.Encode(v)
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
