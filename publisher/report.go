package publisher

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// ErrNotVerified is wrapped by the error about a folder in which something is wrong. The report lists what.
var ErrNotVerified = errors.New("directory failed verification")

const maxProblems = 100

// Counts says how many results and outputs a directory has.
type Counts struct {
	Released  uint64 `json:"results"`          // results of level 0
	Failed    uint64 `json:"failed"`           // of Released: the attempts ran out
	Errors    uint64 `json:"errors"`           // of Released: the program ended with an error or a trap
	Empty     uint64 `json:"without_output"`   // of Failed and Errors: left no output
	Unreduced uint64 `json:"reduction_errors"` // tasks of the reduction that ended with an error, or failed
	Files     uint64 `json:"files"`            // outputs
	Reduced   uint64 `json:"reduced"`          // of Files: from the reduction
	Bytes     int64  `json:"bytes"`            // of Files
}

func (c *Counts) add(more Counts) {
	c.Released += more.Released
	c.Failed += more.Failed
	c.Errors += more.Errors
	c.Empty += more.Empty
	c.Unreduced += more.Unreduced
	c.Files += more.Files
	c.Reduced += more.Reduced
	c.Bytes += more.Bytes
}

// addResults counts the results of a level, without their outputs.
func (c *Counts) addResults(level uint8, t *tally) {
	if level == 0 {
		c.add(Counts{Released: t.released, Failed: t.failed, Errors: t.errors, Empty: t.empty})
	} else {
		c.Unreduced += t.errors + t.failed
	}
}

// Report says what Verify found. sheaf verify prints its JSON form.
type Report struct {
	Manifest *Manifest `json:"-"` // nil where it cannot be read

	Counts // only the outputs that are right count

	Provisional uint64 `json:"provisional,omitempty"` // results that were not final: they are as they were fetched, and no root covers them
	TakenOver   uint64 `json:"taken_over,omitempty"`  // of Released: reused from earlier jobs, which have the evidence
	Errata      uint64 `json:"errata,omitempty"`      // results that turned out to be wrong since: the right ones are here, too

	Statement   protocol.Statement `json:"statement,omitzero"`   // see Manifest.Known
	Fingerprint task.Digest        `json:"fingerprint,omitzero"` // see Manifest.Fingerprint
	Unbound     bool               `json:"unbound,omitempty"`    // the ID does not cover the specification, or the directory cannot show that it does
	Private     bool               `json:"private,omitempty"`    // the job is or was private, so the public log has its commitment
	Committed   task.Millis        `json:"committed,omitempty"`  // when the log recorded that; 0 if no proof was checked
	Native      bool               `json:"native,omitempty"`     // recomputing would run a native program or a container image

	MissingInputs []string `json:"missing_inputs,omitempty"` // see ManifestInputs.Missing

	TrustedSites bool                   `json:"trusted_sites,omitempty"`    // the job let a trusted site's machines confirm each other
	Sites        []protocol.SiteResults `json:"confirmed_within,omitempty"` // the results that were confirmed in that way

	// Of a job with a bound on wrong results:
	Checked uint64 `json:"checked,omitempty"`      // accepted results of level 0 that others confirmed, or that were settled
	Lots    uint64 `json:"lots_drawn,omitempty"`   // lots that were drawn again: all that had to be checked was
	Waiting uint64 `json:"lots_waiting,omitempty"` // lots that cannot be drawn again yet: the key was not public, or the evidence not there

	Problems []Problem `json:"problems,omitempty"`      // the first 100
	More     int       `json:"more_problems,omitempty"` // problems that are not listed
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

// encodeLine writes a line's one form, with the newline.
func encodeLine(w io.Writer, v any) error {
	e := json.NewEncoder(w)
	e.SetEscapeHTML(false)
	return e.Encode(v)
}
