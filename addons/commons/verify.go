package commons

import (
	"cmp"
	"fmt"

	"github.com/sheafgrid/sheaf/addons/commons/verify"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/integrity/publiclog"
	"github.com/sheafgrid/sheaf/internal/terminal"
)

type verifyCommand struct {
	Since   string `help:"File with an earlier checkpoint. Checks that the log extends it, and reads only new entries." type:"path" placeholder:"FILE"`
	OldKey  string `help:"With --since: the log's previous key, if the cluster has since been restored from a backup." name:"since-key" placeholder:"KEY"`
	Save    string `help:"Save the new checkpoint to this file, for use with --since next time. Both flags may name the same file." type:"path" placeholder:"FILE"`
	Sheaves bool   `help:"Also compare the log with the cluster's stored evidence for results, and replay the random draws for spot checks."`
	sourceFlags
}

func (c *verifyCommand) Run(a *app) error {
	if c.OldKey != "" && c.Since == "" {
		return terminal.Usagef("--since-key needs an earlier checkpoint; specify it with --since FILE")
	}
	var earlier []byte
	if c.Since != "" {
		var err error
		if earlier, err = fsutil.ReadSmall(a.Context, c.Since, publiclog.MaxProof); err != nil {
			return fmt.Errorf("--since: %w", err)
		}
	}
	r, err := c.open(a)
	if err != nil {
		return err
	}
	var since *uint64
	if c.Since != "" {
		old, err := publiclog.OpenCheckpoint(earlier, cmp.Or(c.OldKey, c.Key))
		if err != nil {
			return withExitCode(fmt.Errorf("--since %s: %w; if the cluster has since been restored from a backup, its log has a new key: give the old key with --since-key", c.Since, err))
		}
		if err := r.Extends(a.Context, old); err != nil {
			return withExitCode(fmt.Errorf("--since %s: %w", c.Since, err))
		}
		since = &old.Size
	}
	tell, end := a.Progress()
	v, err := verify.Log(a.Context, r, since, c.Sheaves, tell)
	end()
	if err != nil {
		return withExitCode(err)
	}
	if c.Sheaves {
		s, err := c.Reader(a)
		if err != nil {
			return fmt.Errorf("--sheaves needs a coordinator: %w", err)
		}
		if err := v.CompareEvidence(a.Context, s.Source()); err != nil {
			return err
		}
	}
	if c.Save != "" && v.OK {
		if err := fsutil.Save(c.Save, r.Signed, 0o644); err != nil {
			return fmt.Errorf("--save: %w", err)
		}
	}
	a.Print(v)
	showReport(a, v)
	if !v.OK {
		return terminal.Told(terminal.ExitInvalid)
	}
	return nil
}

func showReport(a *app, v *verify.Report) {
	for _, p := range v.Problems {
		a.Say("WRONG  %v", p)
	}
	if v.More > 0 {
		a.Say("WRONG  and %s more", terminal.Plural(v.More, "problem"))
	}
	if v.OK {
		a.Say("Verified: the log of cluster %s has %s and matches its signed root.", v.Origin, entriesText(v.Size))
	} else {
		a.Say("NOT verified: cluster %s signed this log, but its entries contradict each other. Ask the cluster's operator, and keep a copy: sheaf log mirror DIR", v.Origin)
	}
	if v.Since != nil {
		a.Say("It extends the earlier checkpoint of %s. New entries read: %d.", entriesText(*v.Since), v.Read)
	}
	c := &v.Checked
	a.Say("Correct bills: %d. Promised times: %d kept, %d broken.", c.Bills, c.Kept, c.Broken)
	a.Say("Days on which each class got its guaranteed share: %d of %d.", c.Floors, c.Days)
	a.Say("Consistent releases: %d. Lottery keys chosen before the draw: %d.", c.Releases, c.Keys)
	if c.Loans > 0 {
		a.Say("Consistent entries about lent and borrowed machines: %d.", c.Loans)
	}
	if c.WithinSites > 0 {
		a.Say("Results confirmed within a trusted site, in jobs that asked for it: %d.", c.WithinSites)
	}
	if c.Unsure > 0 {
		a.Say("Bills, days and keys that could not be checked without earlier entries: %d.", c.Unsure)
	}
	if v.Evidence != nil {
		showEvidence(a, v.Evidence)
	}
	if v.Unknown > 0 {
		a.Say("Not checked: %s of unknown kinds. A newer version of Sheaf may recognize them.", entriesText(v.Unknown))
	}
	a.Say("Root:  %s", v.Root)
	a.Say("Key:   %s", v.Key)
}

func showEvidence(a *app, e *verify.Evidence) {
	a.Say("Compared the log with the evidence for %s of tasks.", terminal.Plural(e.Chunks, "group"))
	if e.Missing > 0 {
		a.Say("The evidence for %d more of the groups is not available yet. It is published soon after the results are released.", e.Missing)
	}
	if e.Forgotten > 0 {
		a.Say("Not checked: the evidence for %s of tasks has been deleted; the log records that their jobs were forgotten.", terminal.Plural(e.Forgotten, "group"))
	}
	if e.Private > 0 {
		a.Say("Not checked: the evidence for %s of tasks is private.", terminal.Plural(e.Private, "group"))
	}
	if e.Lots+e.Waiting > 0 {
		a.Say("Replayed the spot-check draw for %s; other volunteers confirmed %d of them. Another %d can be checked when their lottery keys are published.", terminal.Plural(e.Lots, "result"), e.Checked, e.Waiting)
	}
}
