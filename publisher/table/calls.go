package table

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"

	"github.com/sheafgrid/sheaf/task"
)

// Point returns the row's position among all rows of its job's split.
func (r *Row) Point() uint64 { return r.Spec.Point(r.Task)*r.Spec.PerTask() + uint64(r.Call) }

// CallDir returns the prefix of the names of a packed call's files among its task's outputs.
func (r *Row) CallDir() string {
	return fmt.Sprintf("%s%s%d/", task.OutputDir, task.CallsDir, r.Point())
}

// OfTask returns the part of a job's Rows that belongs to task i. That is one row, unless the job is packed.
func OfTask(rows []Row, i uint64) []Row {
	size := rows[0].Spec.PerTask()
	return rows[i*size : min((i+1)*size, uint64(len(rows)))]
}

func (r Reader) readCalls(rows []Row, result Result) error {
	stdout, err := io.ReadAll(cmp.Or(result.Stdout, io.MultiReader()))
	stderr, err2 := io.ReadAll(cmp.Or(result.Stderr, io.MultiReader()))
	if err := cmp.Or(err, err2); err != nil {
		return err
	}
	calls, complete := splitCalls(result, stdout, stderr, rows)
	for k := range rows {
		_ = r.Read(&rows[k], calls[k]) // from memory
		rows[k].Lost = !complete
	}
	return nil
}

// splitCalls returns the result of each call of a packed task. If the task ended early, no call has a result: any of
// them may have used up the limits that they share.
func splitCalls(whole Result, stdout, stderr []byte, rows []Row) (calls []Result, complete bool) {
	calls = make([]Result, len(rows))
	for k := range calls {
		printed, exit, found := cutCall(&stdout, rows[k].Point())
		if !found || whole.Exit > 1 || exit != 0 && whole.Exit == 0 {
			for k := range calls {
				calls[k] = Result{Exit: max(whole.Exit, 1), Why: "its shared task ended early; see sheaf job retry --lost"}
			}
			return calls, false
		}
		said, _, _ := cutCall(&stderr, rows[k].Point())
		calls[k] = Result{Exit: exit, Provisional: whole.Provisional, Stdout: bytes.NewReader(printed), Stderr: bytes.NewReader(said)}
	}
	return calls, true
}

// cutCall removes the output of a call from the start of a stream, with the line that ends it.
func cutCall(stream *[]byte, row uint64) (output []byte, exit task.Exit, found bool) {
	output, rest, _ := bytes.Cut(*stream, fmt.Appendf(nil, "\n# call %d: exit ", row))
	code, rest, found := bytes.Cut(rest, []byte("\n"))
	*stream = rest
	n, err := strconv.ParseUint(string(code), 10, 6)
	return output, task.Exit(n), found && err == nil
}

// Replace puts the decided rows of a job that retries some calls in the places of their lost rows. The table must
// have one row for each row of the same split.
func (t Table) Replace(rows []Row) {
	for _, r := range rows {
		if r.State != Waiting && (t.Rows[r.Point()].Lost || Converted(r.Spec, t.Rows[r.Point()].Spec)) {
			r.Index = r.Point()
			t.Rows[r.Index] = r
		}
	}
}

// Lost returns the rows whose task ended early.
func (t Table) Lost() (rows []Row) {
	for i := range t.Rows {
		if t.Rows[i].Lost {
			rows = append(rows, t.Rows[i])
		}
	}
	return rows
}

// Packed reports whether some rows share a task.
func (t Table) Packed() bool {
	return slices.ContainsFunc(t.Rows, func(r Row) bool { return r.Call > 0 })
}
