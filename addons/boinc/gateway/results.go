package gateway

import (
	"bytes"
	"fmt"

	"github.com/sheafgrid/sheaf/addons/boinc/formats"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// What BOINC's client gives as the exit of a job that it ended itself.
const (
	exitTimeLimit        = 197
	exitClientExiting    = 199
	exitUnstartedLate    = 200
	exitAbortedByProject = 202
	exitAbortedByUser    = 203
	exitDownload         = -186
)

// results are the reports that travel in a job's standard error; none if they are not there whole.
func (f *finished) results() []protocol.Report {
	file, found := formats.FromStderr(f.stderr)
	if !found {
		return nil
	}
	reports, _ := formats.ReadResult(bytes.NewReader(file), nil) // nil after an error
	return reports
}

// failure reports an attempt of a job that brought no result for it. That strikes nobody (T5).
func (f *finished) failure(id task.AttemptID) protocol.Report {
	r := protocol.Report{Attempt: id, Failure: protocol.FailureEngine}
	switch f.exit {
	case exitClientExiting, exitUnstartedLate, exitAbortedByProject, exitAbortedByUser:
		r.Failure = protocol.FailureAbandoned
	case 0: // its upload failed for good, or was lost with a restore
		r.Failure = protocol.FailureAbandoned
	case exitTimeLimit:
		r.Failure = protocol.FailureWall
	case exitDownload:
		r.Failure = protocol.FailureInput
	}
	const tail = protocol.MaxNote - 64
	r.Note = fmt.Sprintf("the BOINC job exited with status %d: %s", f.exit, shown(f.stderr[max(0, len(f.stderr)-tail):], tail))
	return r
}
