package desktop

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"

	"github.com/sheafgrid/sheaf/addons/desktop/doctor"
	"github.com/sheafgrid/sheaf/addons/desktop/manage"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/terminal"
)

type doctorCommand struct {
	Account    string `help:"File with your account's key. Default: ${default}." default:"${accountFile}" type:"path" placeholder:"FILE"`
	Report     bool   `help:"Also run a complete self-test, and write sheaf-report.txt, which has no personal data."`
	OnlyNative bool   `hidden:"" help:"Print only the check for native programs; root runs this as the service's user."`
	dataFlag
}

const reportFile = "sheaf-report.txt"

func (c *doctorCommand) Run(a *app) error {
	if _, err := os.Stat(c.Data); errors.Is(err, fs.ErrNotExist) && !c.Report {
		return manage.NoClient(c.Data)
	}
	if c.OnlyNative {
		a.Print(doctor.CheckNative(a.Context, c.Data))
		return nil
	}
	result := struct {
		Findings []doctor.Finding `json:"findings"`
		OK       bool             `json:"ok"`
		Report   string           `json:"report,omitempty"`
	}{OK: true}
	command, err := sandbox.ChildCommand()
	if err != nil {
		return err
	}
	if c.Report {
		a.Say("Testing this machine with real tasks. This usually takes less than a minute.")
	}
	err = doctor.Doctor{
		Dir: c.Data, Account: manage.AccountFile(c.Data, c.Account), Warnings: limitWarnings,
		Command: command, SelfTest: c.Report,
		Report: func(f doctor.Finding) {
			f.Remedy = a.Rewritten(f.Remedy)
			result.Findings = append(result.Findings, f)
			result.OK = result.OK && f.OK
			a.Item(f.Heading(), "%s", f.Text)
			itemIfKnown(a, "", f.Remedy)
		},
	}.Run(a.Context)
	if err != nil {
		return err
	}
	if c.Report {
		err = fsutil.WriteFileAtomic(reportFile, []byte(doctor.ReportText(cli.Version, result.Findings)), 0o644)
		if fsutil.IsNoSpace(err) {
			return err // it is printed with its own remedy
		}
		if err != nil {
			return fmt.Errorf("cannot write the report: %w; run this command in a directory that you can write to", err)
		}
		result.Report = reportFile
		a.Say("\nWrote %s in the current directory. It contains no names, paths, keys or addresses.\nNothing has been sent. You can read it, and pass it on to Sheaf's developers.", reportFile)
	}
	a.Print(result)
	if !result.OK {
		return terminal.Told(terminal.ExitFailed)
	}
	return nil
}

// protection tests the isolation of this client's tasks. The result is cached.
func protection(ctx context.Context) (sandbox.Protection, error) {
	command, err := sandbox.ChildCommand()
	if err != nil {
		return sandbox.Protection{}, err
	}
	return sandbox.Runner{Command: command}.Protection(ctx)
}

// logProtection warns the owner if the operating system does not isolate tasks.
func logProtection(ctx context.Context, log *slog.Logger) {
	p, err := protection(ctx)
	switch {
	case ctx.Err() != nil:
	case err != nil:
		log.Warn("a test task could not run; for advice, run sheaf client doctor", "error", err)
	case !p.Holds():
		log.Warn("WebAssembly confines tasks, but the system's own isolation did not pass every test; for details, run sheaf client doctor")
	default:
		log.Debug("tested the isolation of tasks", "result", p.String())
	}
}
