package protocol

import "github.com/sheafgrid/sheaf/task"

// ResultsQuery asks for a ResultPage.
type ResultsQuery struct {
	From     uint64      // the first task
	Limit    int         // tasks: 1 to MaxPage
	Accepted bool        // provisional results too, if the job's publisher signs the reading
	Inline   bool        // with standard outputs and errors that are small
	Brief    bool        // without the lists of files
	Known    task.Digest // the tag of this page when it was read last
}

// Limits, in bytes, of what a page holds inline. In one of 1,024 tasks there is room for all that is small.
const (
	MaxInlineOutput = 4 << 10 // one standard output or error
	MaxInlinePage   = 8 << 20 // all of them
)

// Path is the path of the page.
func (q ResultsQuery) Path(job task.JobID, level uint8) string {
	path := ResultsPath(job, level, q.From, q.Limit)
	if q.Accepted {
		path += "&accepted=1"
	}
	if q.Inline {
		path += "&inline=1"
	}
	if q.Brief {
		path += "&brief=1"
	}
	if !q.Known.IsZero() {
		path += "&known=" + q.Known.String()
	}
	return path
}

// AcceptedOutputPath is OutputPath for a result that may be provisional. The job's publisher signs the reading.
func AcceptedOutputPath(job task.JobID, level uint8, index uint64, file int) string {
	return OutputPath(job, level, index, file) + "?accepted=1"
}

// ResultPage is GET /v1/jobs/{id}/levels/{level}/results?from=N&limit=M: the results of released tasks, in order, and
// provisional ones if their publisher asks for them.
type ResultPage struct {
	Results   []ResultView `json:"results"`
	Next      uint64       `json:"next"`                // where the next page begins
	Done      bool         `json:"done"`                // this was the last page
	Tag       task.Digest  `json:"tag,omitzero"`        // changes when a result of the page comes, goes or becomes final
	Unchanged bool         `json:"unchanged,omitempty"` // the reader knows the tag, so the results are left out
}

// Verdicts of a ResultView.
const (
	VerdictAccepted = "accepted"
	VerdictFailed   = "failed"
)

// ResultView is the result of one task.
type ResultView struct {
	Index    uint64          `json:"index"`
	Verdict  string          `json:"verdict"`
	Why      string          `json:"why,omitempty"` // of a failed task
	Exit     task.Exit       `json:"exit"`
	Ended    string          `json:"ended"`           // the exit in words
	Output   task.Digest     `json:"output,omitzero"` // digest of the list of files
	Work     uint64          `json:"work"`
	Attempts int             `json:"attempts"` // handed out
	Agreed   int             `json:"agreed"`   // results equal to the accepted one
	Wrong    int             `json:"wrong"`    // results that were not
	Files    task.OutputList `json:"files,omitempty"`

	Provisional bool      `json:"provisional,omitempty"` // decided and not final, so it may be withdrawn
	ReusedFrom  *TaskName `json:"reused_from,omitempty"` // the task of an earlier job that it was computed for
	Stdout      []byte    `json:"stdout,omitempty"`      // in base64, if it was asked for inline and is small
	Stderr      []byte    `json:"stderr,omitempty"`      // the same

	Site task.Key `json:"confirmed_within,omitzero"` // the trusted site whose machines confirmed each other, if the quorum needed that
}
