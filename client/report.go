package client

import (
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/protocol"
)

// ReportOutcome is the report of an attempt that brought a result. inline is its outputs, unless they are too large.
// The application for BOINC's machines reports through here too, so that the two cannot differ.
func ReportOutcome(a *protocol.Attempt, o *sandbox.Outcome, inline [][]byte) protocol.Report {
	return protocol.Report{
		Attempt: a.ID, Task: a.Task.Sum(), Exit: o.Exit, Work: o.Work, Outputs: o.Outputs.Encode(), Inline: inline,
		States: o.Trail.Encode(), Nonce: drawNonce(),
	}
}

// ReportError is the report of an attempt that ended with an error of Vet's or of the sandbox's.
func ReportError(a *protocol.Attempt, err error) protocol.Report {
	return failed(a, failureOf(err), err.Error()).Report
}
