package commons

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/sheafgrid/sheaf/addons/commons/logcopy"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/integrity/publiclog"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/terminal"
)

type app = terminal.Terminal

// Command is sheaf log.
type Command struct {
	Show   showCommand   `cmd:"" help:"Show entries of the log."`
	Verify verifyCommand `cmd:"" help:"Check that the log is unaltered and its entries are consistent."`
	Prove  proveCommand  `cmd:"" help:"Write a proof that an entry is in the log."`
	Check  checkCommand  `cmd:"" help:"Check a proof from sheaf log prove, offline."`
	Mirror mirrorCommand `cmd:"" help:"Copy the log into a directory, and keep the copy up to date."`

	Compare compareCommand `cmd:"" help:"Check that two clusters' logs agree on what was lent and borrowed."`
}

// withExitCode gives an invalid log its own exit code, so that scripts can tell it from a log that could not be read.
func withExitCode(err error) error {
	if errors.Is(err, publiclog.ErrWrong) {
		return terminal.WithExit(err, terminal.ExitInvalid)
	}
	return err
}

// sourceFlags say which log to read.
type sourceFlags struct {
	Key string `help:"The log's key, if you know it. Default: the key published with the log." placeholder:"KEY"`
	Dir string `help:"Read a copy made with sheaf log mirror, offline." type:"path" placeholder:"DIR"`
	cli.ServerFlags

	session *cli.Session // set by locate, if the log is read from a cluster
}

// open finds the log and reads its newest checkpoint.
func (f *sourceFlags) open(a *app) (*publiclog.Reader, error) {
	files, err := f.files(a)
	if err != nil {
		return nil, err
	}
	r, err := publiclog.Open(a.Context, files, f.Key)
	return r, withExitCode(err)
}

// files finds the log's files. Unless the user gave a key, it sets Key to the key that is stored with them.
func (f *sourceFlags) files(a *app) (publiclog.Source, error) {
	files, err := f.locate(a)
	if err != nil || f.Key != "" {
		return files, err
	}
	f.Key, err = publiclog.ReadKey(a.Context, files)
	if errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("no log found: %w; to copy a cluster's log, run: sheaf log mirror DIR --server URL", err)
	}
	return files, withExitCode(err)
}

// locate looks for the log in a directory, at a cluster, or on a web server that has a copy.
func (f *sourceFlags) locate(a *app) (_ publiclog.Source, err error) {
	if f.Dir != "" {
		return logcopy.Folder(f.Dir), nil
	}
	if f.session, err = f.Reader(a); err == nil {
		return f.session.Log(), nil
	}
	if len(f.Server) == 1 && !errors.Is(err, remote.ErrUnreachable) {
		web := logcopy.Web{URL: strings.TrimRight(f.Server[0], "/") + "/", Timeout: f.Timeout}
		allowed := strings.HasPrefix(web.URL, "https://") || f.PlainHTTP || remote.IsLoopback(web.URL)
		if allowed && web.HasLog(a.Context) {
			return web, nil
		}
	}
	return nil, err
}
