package commons

import (
	"cmp"
	"encoding/json"

	"github.com/sheafgrid/sheaf/addons/commons/logtext"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
)

type showCommand struct {
	From  *uint64 `help:"First entry to show, counting from 0. Default: show the newest." placeholder:"N"`
	Limit uint64  `help:"Maximum number of entries to show." default:"20" placeholder:"N"`
	sourceFlags
}

// kindWidth is the length of the longest kind of entry.
const kindWidth = len("concentration")

func (c *showCommand) Run(a *app) error {
	r, err := c.open(a)
	if err != nil {
		return err
	}
	from := r.Size - min(r.Size, c.Limit)
	if c.From != nil {
		from = *c.From
	}
	if from >= r.Size {
		a.Say("The log of cluster %s has %s; there is no entry %d or later.", r.Origin, entriesText(r.Size), from)
	}
	return withExitCode(r.Entries(a.Context, from, from+min(c.Limit, r.Size), func(i uint64, text []byte) error {
		if a.JSON {
			a.Print(struct {
				Index uint64          `json:"index"`
				Entry json.RawMessage `json:"entry"`
			}{i, text})
			return nil
		}
		e, err := protocol.DecodeLogEntry(text)
		if err == nil {
			a.Say("%6d  %s  %-*s %s", i, terminal.DateText(e.Time), kindWidth, e.Kind, cmp.Or(logtext.Entry(e), string(text)))
		}
		return err
	}))
}

func entriesText(n uint64) string { return terminal.Count(n, "entry", "entries") }
