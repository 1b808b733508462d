package volunteer

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"github.com/sheafgrid/sheaf/client/doctor"
	"github.com/sheafgrid/sheaf/client/manage"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/publisher/numeric"
	"github.com/sheafgrid/sheaf/task"
)

type doctorCommand struct {
	Account    string `help:"File with your account's key. Default: ${default}." default:"${accountFile}" type:"path" placeholder:"FILE"`
	OnlyNative bool   `hidden:"" help:"Print only the check for native programs; root runs this as the service's user."`
	dataFlag
}

func (c *doctorCommand) Run(a *app) error {
	if _, err := os.Stat(c.Data); errors.Is(err, fs.ErrNotExist) {
		return manage.NoClient(c.Data)
	}
	if c.OnlyNative {
		a.Print(doctor.CheckNative(a.Context, c.Data))
		return nil
	}
	result := struct {
		Findings []doctor.Finding `json:"findings"`
		OK       bool             `json:"ok"`
	}{OK: true}
	one := strings.NewReader("1")
	err := doctor.Doctor{
		Dir: c.Data, Account: manage.AccountFile(c.Data, c.Account), Warnings: limitWarnings,
		Probe: sandbox.Request{ // the built-in comparison of numbers, given two equal results
			Module: numeric.Program(), Meter: wasm.BaseMeter, Args: numeric.Tolerance{}.Args(),
			Inputs: []sandbox.InputFile{{Path: "reference/stdout", Size: 1, Content: one}, {Path: "result/stdout", Size: 1, Content: one}},
			Limits: task.Limits{Work: 1e9, Memory: numeric.Memory, Output: 1 << 20, Wall: 60_000},
		},
		Report: func(f doctor.Finding) {
			f.Remedy = a.Rewritten(f.Remedy)
			result.Findings = append(result.Findings, f)
			state := "fine"
			if !f.OK {
				state, result.OK = "WRONG", false
			}
			a.Item(fmt.Sprintf("%-11s %-6s", f.Name, state), "%s", f.Text)
			if f.Remedy != "" {
				a.Item("", "%s", f.Remedy)
			}
		},
	}.Run(a.Context)
	if err != nil {
		return err
	}
	a.Print(result)
	if !result.OK {
		return terminal.Told(terminal.ExitFailed)
	}
	return nil
}
