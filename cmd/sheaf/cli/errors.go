package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"runtime"
	"strings"
	"syscall"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/yamlfile"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
)

// ShowHelp is the error by which a command asks for its help to be printed. Its value is the command's name.
type ShowHelp string

func (h ShowHelp) Error() string { return "see: sheaf help " + string(h) }

// ExitCode returns the exit code for a command's error.
func ExitCode(ctx context.Context, err error) int {
	if f, ok := errors.AsType[terminal.Failure](err); ok {
		return f.Code
	}
	if ctx.Err() != nil && errors.Is(err, context.Canceled) {
		return terminal.ExitInterrupted
	}
	if errors.Is(err, publisher.ErrWrongResults) {
		return terminal.ExitInvalid
	}
	switch publisher.CodeOf(err) {
	case "":
		return terminal.ExitOK
	case publisher.CodeUsage, publisher.CodeUnknownName, publisher.CodeAmbiguousName:
		return terminal.ExitUsage
	case publisher.CodeUnchecked:
		return terminal.ExitUnchecked
	case publisher.CodeUnavailable:
		return terminal.ExitUnavailable
	case publisher.CodeTasksFailed, publisher.CodeChainStopped:
		return terminal.ExitTaskErrors
	}
	return terminal.ExitFailed
}

// codeByExit gives a code to errors that have only an exit code.
var codeByExit = map[int]publisher.Code{
	terminal.ExitUsage:       publisher.CodeUsage,
	terminal.ExitInvalid:     publisher.CodeCheckFailed,
	terminal.ExitUnavailable: publisher.CodeUnavailable,
	terminal.ExitTaskErrors:  publisher.CodeTasksFailed,
	terminal.ExitUnchecked:   publisher.CodeUnchecked,
	terminal.ExitInterrupted: publisher.CodeInterrupted,
}

// errorReport is the last line that a failed command prints with --json.
type errorReport struct {
	Error string         `json:"error"`
	Exit  int            `json:"exit"`
	OK    bool           `json:"ok"`
	Code  publisher.Code `json:"code"`

	Mistakes  []mistake `json:"mistakes,omitempty"` // the first errors of a job file
	Statement Statement `json:"statement,omitzero"` // of wrong or unchecked results
}

type mistake struct {
	File string `json:"file"`
	Line int    `json:"line,omitempty"`
	Text string `json:"text"`
}

// Report prints a command's error, if there is an error, and returns the exit code. Text goes to standard error, and
// JSON to standard output.
func Report(a *terminal.Terminal, err error) int {
	exit := ExitCode(a.Context, err)
	f, hasExit := errors.AsType[terminal.Failure](err)
	if err == nil || hasExit && f.Err == nil { // the command has printed the error itself
		return exit
	}
	if errors.Is(err, a.WriteError()) { // reported for all commands alike, when they have ended
		return terminal.ExitFailed
	}
	r := errorReport{Error: a.Rewritten(err.Error()), Exit: exit, Code: publisher.CodeOf(err)}
	if r.Code == publisher.CodeFailed || r.Code == publisher.CodeInterrupted || exit == terminal.ExitInterrupted {
		r.Code = cmp.Or(codeByExit[exit], publisher.CodeFailed) // a timeout inside a command is not an interruption
	}
	if exit == terminal.ExitInterrupted && !hasExit {
		r.Error = "interrupted"
	} else if remedy := advice(err); remedy != "" && !a.JSON {
		r.Error = strings.TrimSuffix(r.Error, ".") + "; " + remedy // Windows ends its messages with a period
	}
	if file, ok := errors.AsType[*publisher.JobFileError](err); ok {
		for _, m := range file.Mistakes[:min(len(file.Mistakes), yamlfile.MaxMistakes)] {
			r.Mistakes = append(r.Mistakes, mistake{file.Path, m.Line, m.Text})
		}
	}
	if verdict, ok := errors.AsType[*publisher.VerdictError](err); ok {
		r.Statement = Worded(verdict.Statement)
	}
	a.Print(r)
	if !a.JSON || a.WriteError() != nil {
		a.Warn("%s", r.Error)
	}
	return exit
}

// advice returns the remedy for a common error of the operating system, or "".
func advice(err error) string {
	var at *fs.PathError
	var port *net.OpError
	switch {
	case fsutil.IsNoSpace(err) && !strings.Contains(err.Error(), "free some space"):
		return "the disk is full: free some space and run the same command again, or choose a directory on another disk"
	case fsutil.IsBusy(err):
		return "another program, such as a spreadsheet or a virus scanner, may have the file open: close it, and run the same command again"
	case invalidWindowsName(err, `"`):
		return "a backslash before a closing quote makes the quote part of the path: remove the backslash at the end of the directory's name"
	case invalidWindowsName(err, "*?"):
		return "wildcards are not expanded: give the full name"
	case errors.Is(err, syscall.EROFS):
		return "the file system is read-only: choose another directory"
	case errors.Is(err, fs.ErrPermission) && errors.As(err, &port) && port.Op == "listen":
		return "ports below 1024 need administrator privileges: choose a higher port or, on Linux, allow this one with: sudo sysctl net.ipv4.ip_unprivileged_port_start=443"
	case errors.As(err, &port):
		return ""
	case errors.Is(err, fs.ErrPermission) && errors.As(err, &at) && fsutil.Exists(at.Path):
		return "you do not have access to that path: change its owner or permissions, or choose another path"
	case errors.Is(err, fs.ErrPermission):
		return "you do not have write permission there: choose a directory that you own"
	}
	return ""
}

// invalidWindowsName reports whether Windows rejected a path that contains one of the characters.
func invalidWindowsName(err error, characters string) bool {
	const invalidName = syscall.Errno(123)
	at, ok := errors.AsType[*fs.PathError](err)
	return runtime.GOOS == "windows" && ok && errors.Is(err, invalidName) && strings.ContainsAny(at.Path, characters)
}

// IfNotFound adds advice to an error that says that something does not exist in the cluster.
func IfNotFound(err error, advice string) error {
	if !protocol.HasCode(err, protocol.CodeNotFound) {
		return err
	}
	return fmt.Errorf("%w; %s", err, advice)
}
