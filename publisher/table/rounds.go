package table

import (
	"strconv"
	"strings"

	"github.com/sheafgrid/sheaf/task"
)

// Round is a job of a chain's step that has rounds.
type Round struct {
	Step    string
	Number  uint32 // from 1
	Job     task.JobID
	Done    bool
	Why     string // it gave nothing to go on from; "": it did, or may still
	Marked  bool   // it went on from a result that was corrected later
	Printed string // the last line of its result
}

// Rounds is the table of a chain: a row for each round, with what it printed. It names steps where there are several,
// and has the column marked where a round is.
func (r Reader) Rounds(rounds []Round) Table {
	t := Table{Rows: make([]Row, len(rounds)), Rounds: true}
	for i, round := range rounds {
		row := &t.Rows[i]
		*row = Row{Index: uint64(i), Job: round.Job, Parameters: Fields{{Name: "round", Text: strconv.Itoa(int(round.Number))}}}
		if rounds[0].Step != rounds[len(rounds)-1].Step {
			row.Parameters = append(Fields{{Name: "step", Text: round.Step}}, row.Parameters...)
		}
		result := Result{Stdout: strings.NewReader(round.Printed), Why: round.Why}
		if round.Why != "" {
			result.Exit = task.ExitFailed
		}
		if round.Done || round.Why != "" {
			_ = r.Read(row, result) // a string can always be read
		}
		if round.Marked {
			row.Values = append(row.Values, Field{Name: "marked", Text: "yes"})
		}
	}
	return t
}
