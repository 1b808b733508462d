package table

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"iter"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
	"github.com/sheafgrid/sheaf/task"
)

// How many bytes at the end of a task's streams are looked at.
const (
	maxStdout = 1 << 20
	maxStderr = 8 << 10
)

// Reader finds values in what tasks printed. The zero Reader recognises a number, columns with or without a header,
// pairs such as key=value, and the objects and tuples of JSON and Python. Where a value is printed again, the last one
// counts.
type Reader struct {
	Pattern *regexp.Regexp // if set, its groups are the values, and nothing else is
	Columns []string       // names for columns that have none; otherwise the job's, or else value, or value1, value2, …
	Lines   bool           // keep each line of results, not only the last
	Stdout  bool           // keep all that was printed, too
}

// Result is how a task ended, and what it printed. A nil stream is empty.
type Result struct {
	Exit           task.Exit
	Why            string // its attempts ran out
	Provisional    bool   // accepted, and not released
	Stdout, Stderr io.Reader
}

// Read puts a result into its task's row, in place of any earlier one. Its errors are those of the streams.
func (r Reader) Read(row *Row, result Result) error {
	stdout, stderr := tail{most: maxStdout}, tail{most: maxStderr}
	if r.Stdout || r.Lines || r.Pattern != nil {
		stdout.most = math.MaxInt / 2
	}
	if err := stdout.read(result.Stdout); err != nil {
		return err
	}
	state := Final
	if result.Exit != 0 {
		state = Failed
		if err := stderr.read(result.Stderr); err != nil {
			return err
		}
	} else if result.Provisional {
		state = Accepted
	}
	row.State, row.Exit, row.Why, row.Stderr, row.Stdout, row.Lost = state, result.Exit, result.Why, stderr.text(), nil, false
	if r.Stdout {
		row.Stdout = new(string(stdout.kept))
	}
	var counts struct{ Refused uint32 }
	if row.Spec != nil && AnswersRequests(row.Spec) {
		_ = json.Unmarshal(stdout.kept, &counts) // a task that has failed prints none
	}
	row.Refused = counts.Refused
	text := stdout.text()
	if stdout.torn {
		_, text, _ = strings.Cut(text, "\n")
		stdout.lines++
	}
	r.parse(row, text)
	row.Skipped += stdout.lines
	return nil
}

// ReadTask is Read for all the rows that OfTask returns, and a result whose streams are among the task's output files. It
// calls open with the index of each file that the rows need, reads that file to its end, and closes it if it is an
// io.Closer. After an error, the rows are unchanged.
func (r Reader) ReadTask(rows []Row, result Result, files task.OutputList, open func(file int) (io.Reader, error)) (err error) {
	for k, f := range files {
		stream := &result.Stdout
		if f.Name == task.OutputStderr && result.Exit != 0 {
			stream = &result.Stderr
		} else if f.Name != task.OutputStdout {
			continue
		}
		if *stream, err = open(k); err != nil {
			return err
		}
		if closer, ok := (*stream).(io.Closer); ok {
			defer closer.Close()
		}
	}
	if rows[0].Spec.Packed() {
		return r.readCalls(rows, result)
	}
	return r.Read(&rows[0], result)
}

func (r Reader) parse(row *Row, text string) {
	if r.Columns == nil && row.Spec != nil {
		r.Columns = row.Spec.Columns
	}
	all := records(text)
	if r.Pattern != nil {
		all = r.matches(text)
	} else if strings.Contains(text, "\x00") {
		all = records("") // it is no text
	}
	found, labels := r.collect(row, all)
	named := slices.ContainsFunc(found.records, func(rec record) bool { return rec.pairs })
	if found.rank == mixed && labels > 1 || found.rank == data && labels > 0 && named { // a lone result remains "value"
		found, _ = r.collect(row, labelled(records(text), found.rank))
	}
	row.Values, row.Lines, row.Skipped = found.values(), nil, 0
	if r.Lines {
		row.Lines = append(found.earlier, row.Values)
	}
	if r.Pattern == nil || found.replaced || len(row.Values) == 0 { // whoever gives a pattern means to skip the rest
		row.Skipped = max(0, countLines(text)-found.lines)
	}
}

// collect keeps the records of the highest rank. It also counts the long labels, ignoring immediate repetitions.
func (r Reader) collect(row *Row, all iter.Seq[record]) (found collection, labels int) {
	if row.State == Failed && r.Pattern == nil {
		found.rank = data // its last message is no result
	}
	last := ""
	for rec := range all {
		if rec.label != "" && rec.label != last {
			last, labels = rec.label, labels+1
		}
		if r.Columns == nil {
			rec = rec.given(row.Parameters)
		}
		if rec.rank > found.rank {
			found = collection{rank: rec.rank}
		}
		if rec.rank == found.rank {
			r.name(rec.fields)
			found.add(rec, r.Lines)
		}
	}
	return found, labels
}

// matches makes a record of each match of the pattern. Where groups have names, the others do not count.
func (r Reader) matches(text string) iter.Seq[record] {
	names := r.Pattern.SubexpNames()
	named := strings.Join(names, "") != ""
	return func(yield func(record) bool) {
		for _, at := range r.Pattern.FindAllStringSubmatchIndex(text, -1) {
			rec := record{lines: 1, pairs: true}
			for i := min(1, len(names)-1); i < len(names); i++ {
				if at[2*i] >= 0 && (names[i] != "") == named {
					f := cell(text[at[2*i]:at[2*i+1]])
					f.Name = cmp.Or(names[i], r.column(max(0, i-1), len(names)-1))
					rec.fields = append(rec.fields, f)
				}
			}
			if at[1] > at[0] && !yield(rec) {
				return
			}
		}
	}
}

// column names the i-th of n values that came without names. A last name such as x* stands for x1, x2 and so on.
func (r Reader) column(i, n int) string {
	last := len(r.Columns) - 1
	switch {
	case last >= 0 && i >= last && strings.HasSuffix(r.Columns[last], "*"):
		return strings.TrimSuffix(r.Columns[last], "*") + strconv.Itoa(i-last+1)
	case i < len(r.Columns):
		return r.Columns[i]
	case n <= 1:
		return "value"
	}
	return "value" + strconv.Itoa(i+1)
}

// name gives each field of a record a name of its own.
func (r Reader) name(fields Fields) {
	taken := map[string]bool{}
	for i := range fields {
		f := &fields[i]
		if f.Name == "" {
			f.Name = r.column(i, len(fields))
		}
		for taken[f.Name] {
			f.Name, f.numbered = fmt.Sprintf("%s_%d", f.Name, i+1), true
		}
		taken[f.Name] = true
	}
}

// collection is the records of a task that count.
type collection struct {
	rank     rank
	records  []record // none repeats another
	lines    int      // that they and the earlier ones take
	earlier  []Fields // the values before each time that one was replaced, where they are kept
	fresh    int      // so many records at the end are in none of them
	replaced bool     // a value was, and is not kept
}

// add takes a record in place of those that it repeats.
func (c *collection) add(next record, keep bool) {
	repeats := func(old record) bool {
		return next.object || !next.pairs && !old.pairs && !old.object ||
			slices.EqualFunc(old.fields, next.fields, func(a, b Field) bool { return a.Name == b.Name })
	}
	if keep && slices.ContainsFunc(c.records[len(c.records)-c.fresh:], repeats) {
		c.earlier, c.fresh = append(c.earlier, c.values()), 0
	}
	c.records = slices.DeleteFunc(c.records, func(old record) bool {
		gone := repeats(old)
		if gone && !keep {
			c.lines, c.replaced = c.lines-old.lines, true
		}
		return gone
	})
	if len(c.records) < maxColumns {
		c.records, c.lines, c.fresh = append(c.records, next), c.lines+next.lines, c.fresh+1
	}
}

// values joins the records. A name that stands in lines of different kinds is the last one's, and the others get
// numbers. They are copies, so that a row does not hold on to all that its task printed.
func (c *collection) values() (values Fields) {
	taken := map[string]string{}
	for k, rec := range slices.Backward(c.records) {
		for _, f := range slices.Backward(rec.fields) {
			text, used := taken[f.Name]
			if used && text == f.Text {
				continue
			}
			for ; used; _, used = taken[f.Name] {
				f.Name, f.numbered = fmt.Sprintf("%s_%d", f.Name, k+1), true
			}
			taken[f.Name] = f.Text
			f.Name, f.Text, f.json = strings.Clone(f.Name), strings.Clone(f.Text), strings.Clone(f.json)
			values = append(values, f)
		}
	}
	slices.Reverse(values)
	return values
}

// tail keeps the end of a stream.
type tail struct {
	most  int
	kept  []byte
	lines int  // whole ones before it
	torn  bool // it begins within a line
}

func (t *tail) read(r io.Reader) error {
	for r != nil {
		b, err := io.ReadAll(io.LimitReader(r, int64(t.most)))
		t.kept = append(t.kept, b...)
		if over := len(t.kept) - t.most; over > 0 {
			t.lines += bytes.Count(t.kept[:over], []byte("\n"))
			t.torn, t.kept = t.kept[over-1] != '\n', t.kept[over:]
		}
		if err != nil || len(b) < t.most {
			return err
		}
	}
	return nil
}

var colours = lazyregexp.New("\x1b\\[[0-9;]*[mK]")

// text is what was kept as UTF-8 with plain line ends, and without a terminal's colours.
func (t *tail) text() string {
	s := strings.TrimPrefix(strings.ToValidUTF8(string(t.kept), "\ufffd"), "\ufeff")
	s = strings.ReplaceAll(strings.ReplaceAll(s, "\r\n", "\n"), "\r", "\n")
	return colours.ReplaceAllString(s, "")
}
