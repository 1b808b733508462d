package tables

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

// answerReader returns the answers of one row of a job's table.
type answerReader func(*table.Row) ([]byte, error)

// withAnswers calls use with a reader that fetches each job of a sweep when it is first needed.
func (p *Printer) withAnswers(use func(answerReader) error) error {
	return InTemporary(func(temporary string) error {
		jobs := map[task.JobID]*publisher.JobFolder{}
		return use(func(row *table.Row) (_ []byte, err error) {
			dir := cmp.Or(p.Dir, filepath.Join(temporary, row.Job.String()))
			if jobs[row.Job] == nil && p.Dir == "" {
				err = p.Fetch(row.Job, dir)
			}
			if jobs[row.Job] == nil && err == nil {
				jobs[row.Job], err = publisher.SalvageJobFolder(dir)
			}
			if err != nil {
				return nil, err
			}
			return jobs[row.Job].Answers(p.a.Context, row)
		})
	})
}

// printAnswers prints the answers of a job of requests as they are, for the Python package.
func (p *Printer) printAnswers(t table.Table, read answerReader) error {
	for _, row := range t.Rows {
		answers, err := read(&row)
		if err != nil {
			return err
		}
		for line := range bytes.Lines(answers) {
			p.a.Print(object{"stdout": string(line)})
		}
	}
	return nil
}

// writeLabelled writes the user's table with the answers. It holds those of one task at a time.
func (p *Printer) writeLabelled(t table.Table, read answerReader) error {
	spec := t.Rows[0].Spec
	path := cmp.Or(p.Source, filepath.Base(spec.Name)+".csv")
	source, err := readUserTable(path)
	if err == nil && source.fingerprint != spec.Seed {
		err = errors.New("it is another file, or has changed")
	}
	if err != nil {
		return terminal.Usagef("--csv needs the table that this job labels, but cannot use %s: %v; name the original with sheaf job table --table FILE", terminal.Printable(path), err)
	}
	if err := p.ProtectInputs(func(target string) bool { return fsutil.SameFile(target, path) }); err != nil {
		return err
	}
	names := source.header
	for _, wanted := range slices.Concat(spec.Columns, []string{"error"}) {
		name := wanted
		for n := 2; slices.Contains(names, name); n++ {
			name = fmt.Sprintf("%s_%d", wanted, n)
		}
		names = append(names, name)
	}
	answers, err := read(&t.Rows[0]) // a failed download must not empty an earlier file
	if err != nil {
		return err
	}
	failed := 0
	err = p.writeCSV(names, func(w io.Writer) (n int, _ error) {
		out := bufio.NewWriter(w) // Flush reports its errors
		if source.marked {
			_, _ = out.WriteString("\ufeff")
		}
		_, _ = out.WriteString(table.CSVLine(slices.Clone(names)))
		perTask := int(spec.Split.Lines.PerTask)
		for row, err := range source.rows {
			from := &t.Rows[min(n/perTask, len(t.Rows)-1)]
			if err == nil && n > 0 && n%perTask == 0 {
				answers, err = read(from)
			}
			if err != nil {
				return n, err
			}
			n++
			var line []byte
			line, answers, _ = bytes.Cut(answers, []byte("\n"))
			text, problem := readAnswer(line, n)
			if problem != "" {
				failed++
			}
			_, _ = out.WriteString(table.CSVLine(slices.Concat(row, cellsOf(text, spec.Columns), []string{cmp.Or(from.Problem(), problem)})))
		}
		return n, out.Flush()
	})
	if err == nil && failed > 0 {
		p.Say("The last column has an error for %s.", terminal.Plural(failed, "row"))
	}
	return err
}

// readAnswer returns the text in the answer to row n, and what is wrong with it.
func readAnswer(line []byte, n int) (text, problem string) {
	var answer struct {
		ID       string `json:"custom_id"`
		Error    struct{ Message string }
		Response struct {
			Body struct {
				Choices [1]struct {
					Message struct{ Content string }
					Reason  string `json:"finish_reason"`
				}
			}
		}
	}
	if json.Unmarshal(line, &answer) != nil || answer.ID != strconv.Itoa(n) {
		return "", "this row has no final answer"
	}
	choice := answer.Response.Body.Choices[0]
	if choice.Reason == "length" {
		return choice.Message.Content, "the answer was cut off; raise --max-tokens"
	}
	return choice.Message.Content, answer.Error.Message
}

// cellsOf returns a cell for each field of an answer. Lists and objects stay JSON.
func cellsOf(text string, columns []string) []string {
	var fields map[string]json.RawMessage
	_ = json.Unmarshal([]byte(text), &fields) // without a schema, it is any text
	if slices.Equal(columns, []string{answerColumn}) && (len(fields) > 1 || fields[answerColumn] == nil) {
		return []string{text}
	}
	cells := make([]string, len(columns))
	for k, name := range columns {
		if json.Unmarshal(fields[name], &cells[k]) != nil {
			cells[k] = string(fields[name])
		}
	}
	return cells
}
