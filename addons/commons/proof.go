package commons

import (
	"cmp"
	"encoding/json"
	"fmt"

	"github.com/sheafgrid/sheaf/addons/commons/logtext"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/integrity/publiclog"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
)

type proveCommand struct {
	Entry uint64 `arg:"" help:"Number of the entry; sheaf log show lists them." placeholder:"N"`
	To    string `help:"File for the proof." required:"" type:"path" placeholder:"FILE"`
	sourceFlags
}

func (c *proveCommand) Run(a *app) error {
	r, err := c.open(a)
	if err != nil {
		return err
	}
	p, err := r.Prove(a.Context, c.Entry)
	if err != nil {
		return withExitCode(err)
	}
	if err := fsutil.Save(c.To, p.Text(), 0o644); err != nil {
		return fmt.Errorf("--to: %w", err)
	}
	a.Print(proofOf(p, c.Key))
	a.Say("Wrote entry %d of the log of cluster %s, with its proof, to %s.", p.Index, p.Origin, c.To)
	a.Say("Check the proof at any time, offline, with: sheaf log check %s --key %s", terminal.ShellWord(c.To), c.Key)
	return nil
}

type checkCommand struct {
	File string `arg:"" help:"File written by sheaf log prove." type:"path" placeholder:"FILE"`
	Key  string `help:"The log's key, obtained from the cluster." required:"" placeholder:"KEY"`
}

func (c *checkCommand) Run(a *app) error {
	text, err := fsutil.ReadSmall(a.Context, c.File, publiclog.MaxProof)
	if err != nil {
		return err
	}
	p, err := publiclog.OpenProof(text, c.Key)
	if err != nil {
		return withExitCode(fmt.Errorf("%s: %w", c.File, err))
	}
	if a.JSON {
		a.Print(proofOf(p, c.Key))
		return nil
	}
	e, err := protocol.DecodeLogEntry(p.Entry)
	if err != nil {
		return err
	}
	a.Say("Verified: this is entry %d of the log of cluster %s:", p.Index, p.Origin)
	a.Say("%s  %s", e.Kind, cmp.Or(logtext.Entry(e), string(p.Entry)))
	return nil
}

// provedEntry is the JSON output of sheaf log prove and sheaf log check.
type provedEntry struct {
	OK     bool            `json:"ok"`
	Origin string          `json:"cluster"`
	Key    string          `json:"key"`
	Index  uint64          `json:"index"`
	Entry  json.RawMessage `json:"entry"`
}

func proofOf(p *publiclog.Proof, key string) provedEntry {
	return provedEntry{true, p.Origin, key, p.Index, p.Entry}
}
