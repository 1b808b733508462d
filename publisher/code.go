package publisher

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/software"
)

// Code identifies a kind of error. The wording of an error may change between releases, but its code does not. The
// sheaf command prints the code with --json.
type Code string

// The codes. Later releases may add more.
const (
	CodeFailed        Code = "failed"         // no other code applies
	CodeUsage         Code = "usage"          // a flag or an option is wrong
	CodeJobFile       Code = "job_file"       // the job file has errors, or names a file that cannot be used
	CodeNoRuntime     Code = "no_runtime"     // a large Python runtime is not installed
	CodeDirectory     Code = "directory"      // the directory for results is in use, or holds other files
	CodeCheckFailed   Code = "check_failed"   // results, a log or a program did not pass a check
	CodeUnchecked     Code = "unchecked"      // the account's own results were delivered, but nobody could check them
	CodeUnavailable   Code = "unavailable"    // the cluster is unreachable or has no leader; try again later
	CodeNotFound      Code = "not_found"      // the job, project or file does not exist
	CodeUnknownName   Code = "unknown_name"   // the text is neither a job's name nor a job ID
	CodeAmbiguousName Code = "ambiguous_name" // the name could mean several jobs
	CodeNotAllowed    Code = "not_allowed"    // the account lacks the permission
	CodeRejected      Code = "rejected"       // the cluster rejected the request for another reason; see protocol.Error
	CodeForgotten     Code = "forgotten"      // the job's results have been deleted
	CodeTasksFailed   Code = "tasks_failed"   // the job is done, but some tasks failed
	CodeCancelled     Code = "cancelled"      // the job was cancelled
	CodeChainStopped  Code = "chain_stopped"  // the chain could not start its next job
	CodeInterrupted   Code = "interrupted"    // the context ended, or the user pressed Ctrl-C
)

// ErrWrongResults is wrapped if a sample has found wrong results that were not replaced. Its code is CodeCheckFailed.
var ErrWrongResults = errors.New("WRONG")

// Verdict returns an error that wraps ErrWrongResults for results that are known to be wrong. If a check is owed, as it
// is for the user's own results unless the sample is turned off, it returns one with CodeUnchecked for unchecked results.
func Verdict(s protocol.Statement, owed bool) error {
	reason := terminal.Printable(s.Reason())
	switch {
	case s.Is(protocol.SampleRefuted):
		return &VerdictError{s, fmt.Errorf("the results are %w: %s", ErrWrongResults, reason)}
	case owed && (s.Is(protocol.SampleUncertified) || s.Is(protocol.SamplePending)):
		return &VerdictError{s, CodeUnchecked.Errorf("the results are NOT checked: %s. To accept them without a check, add --sample off", reason)}
	}
	return nil
}

// VerdictError is the error that Verdict returns.
type VerdictError struct {
	Statement protocol.Statement
	error
}

func (e *VerdictError) Unwrap() error { return e.error }

// Error is an error with an explicit code.
type Error struct {
	Code Code
	Err  error
}

func (e *Error) Error() string { return e.Err.Error() }
func (e *Error) Unwrap() error { return e.Err }

// Errorf is like fmt.Errorf, and returns an *Error with this code.
func (c Code) Errorf(format string, args ...any) error { return &Error{c, fmt.Errorf(format, args...)} }

// CodeOf returns the code of any error from this package or from a Backend. It returns "" for nil.
func CodeOf(err error) Code {
	var explicit *Error
	switch {
	case err == nil:
		return ""
	case errors.As(err, &explicit):
		return explicit.Code
	case errors.Is(err, remote.ErrMixedClusters):
		return CodeUsage
	case errors.Is(err, remote.ErrUnreachable), protocol.HasCode(err, protocol.CodeNoLeader):
		return CodeUnavailable
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return CodeInterrupted
	case errors.Is(err, software.ErrNoRuntime):
		return CodeNoRuntime
	case errors.Is(err, ErrJobFile):
		return CodeJobFile
	case errors.Is(err, ErrFolder):
		return CodeDirectory
	case errors.Is(err, ErrNotVerified), errors.Is(err, ErrAnswer), errors.Is(err, ErrWrongResults):
		return CodeCheckFailed
	case protocol.HasCode(err, protocol.CodeNotFound), errors.Is(err, fs.ErrNotExist):
		return CodeNotFound
	case protocol.HasCode(err, protocol.CodeNotAllowed), protocol.HasCode(err, protocol.CodeUnknownKey):
		return CodeNotAllowed
	case errors.As(err, new(*protocol.Error)):
		return CodeRejected
	}
	return CodeFailed
}
