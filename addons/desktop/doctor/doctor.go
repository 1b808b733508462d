// Package doctor finds out what keeps a machine from computing. It checks a client's files, clusters, sandbox and GPUs,
// whether or not the client is running, and suggests a remedy for each problem.
package doctor

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/manage"
	"github.com/sheafgrid/sheaf/addons/desktop/rules"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/integrity/identity"
)

// Finding is the result of one check.
type Finding struct {
	Name   string `json:"name"`
	OK     bool   `json:"ok"`
	Text   string `json:"text"`
	Remedy string `json:"mend,omitempty"` // a check that passed may have advice too
	Weak   bool   `json:"weak,omitempty"` // tasks can run, but a protection is missing

	shared string // replaces Text in ReportText
}

// Heading returns the check's name and state, in columns.
func (f Finding) Heading() string {
	state := "fine"
	switch {
	case !f.OK:
		state = "WRONG"
	case f.Weak:
		state = "weak"
	}
	return fmt.Sprintf("%-11s %-6s", f.Name, state)
}

func passed(name, format string, args ...any) Finding {
	return Finding{Name: name, OK: true, Text: fmt.Sprintf(format, args...)}
}

func failed(name string, err error, remedy string) Finding {
	return Finding{Name: name, Text: err.Error(), Remedy: remedy}
}

// Doctor checks one client.
type Doctor struct {
	Dir      string                                   // the client's data directory
	Account  string                                   // the account key's path
	Command  []string                                 // starts a sandbox process
	SelfTest bool                                     // also test the sensors and every engine; Dir need not exist
	Warnings func(plan.Rules, *plan.Machine) []string // returns advice about limits that are valid but unusual
	Report   func(Finding)                            // receives each finding at once, because some checks take seconds

	fresh bool // the client has never been started, so no keys are expected
}

// Run runs all checks. It returns an error only if the client belongs to another user, or the self-test is interrupted.
func (d Doctor) Run(ctx context.Context) (err error) {
	if d.SelfTest && !fsutil.Exists(d.Dir) {
		d.checkSandbox(ctx, nil)
	} else {
		err = d.checkClient(ctx)
	}
	if err != nil || !d.SelfTest {
		return err
	}
	d.selfTest(ctx)
	return context.Cause(ctx)
}

func (d Doctor) checkClient(ctx context.Context) error {
	status, err := control.Ask(ctx, d.Dir, nil)
	if errors.Is(err, control.ErrForeign) {
		return err
	}
	d.fresh = !manage.HasRun(d.Dir) && !fsutil.Exists(filepath.Join(d.Dir, "journal.db"))
	d.Report(checkDirectory(d.Dir))
	d.Report(d.checkRules())
	d.Report(d.checkKey("account key", d.Account, identity.Account))
	r, rulesErr := rules.Load(manage.RulesFile(d.Dir), &plan.Machine{}) // checkRules has reported any error
	d.Report(d.checkMachineKey(&r))
	switch {
	case err != nil:
		status = manage.Saved(d.Dir, r)
	case status.Code == plan.CodeUnknown, status.Code == plan.CodeTrouble, status.Code == plan.CodeNoContact:
		d.Report(failed("now", errors.New(status.Text), status.Remedy().String()))
	default: // waiting because of the owner's rules is not a problem
		d.Report(passed("now", "%s", status.Text))
	}
	switch {
	case status.Code == control.CodeSetup:
		d.Report(passed("cluster", "none yet; choose one in your browser with: sheaf client open"))
	case d.fresh:
		d.Report(passed("cluster", "none yet; start the client with: sheaf client --join URL --allow PROJECT"))
	default:
		for _, k := range status.Clusters {
			prefix := ""
			if len(status.Clusters) > 1 {
				prefix = k.Name + ": "
			}
			d.checkCluster(ctx, prefix, k.Members, k.Referrer)
		}
	}
	if rulesErr == nil && r.Cache != "" {
		d.Report(checkCache(ctx, r.Cache))
	}
	d.checkSandbox(ctx, status.RefusedProtections)
	d.Report(checkNativeAsOwner(ctx, d.Dir))
	d.Report(d.checkGPUs(ctx, r, status.Card))
	return nil
}
