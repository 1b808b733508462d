package commons

import (
	"github.com/sheafgrid/sheaf/addons/commons/logcopy"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/task"
)

type mirrorCommand struct {
	To  string `arg:"" name:"dir" help:"Directory for the copy. It must be new or empty, or contain an earlier copy." type:"path" placeholder:"DIR"`
	Key string `help:"The log's key, if you know it. Default: the key published with the log." placeholder:"KEY"`
	cli.ServerFlags
}

// mirrorResult is the JSON output of sheaf log mirror.
type mirrorResult struct {
	OK     bool        `json:"ok"`
	Origin string      `json:"cluster"`
	Key    string      `json:"key"`
	Size   uint64      `json:"entries"`
	New    uint64      `json:"new"`
	Root   task.Digest `json:"root"`
}

func (c *mirrorCommand) Run(a *app) error {
	terminal.OutliveReaders()
	from := sourceFlags{Key: c.Key, ServerFlags: c.ServerFlags}
	files, err := from.files(a)
	if err != nil {
		return err
	}
	tell, end := a.Progress()
	m, err := logcopy.Mirror(a.Context, files, from.Key, logcopy.Folder(c.To), tell)
	end()
	if err != nil {
		return withExitCode(err)
	}
	v := mirrorResult{OK: true, Origin: m.Origin, Key: from.Key, Size: m.Size, New: m.Size - m.Before, Root: m.Root}
	a.Print(v)
	a.Say("Copied the log of cluster %s, with %s, to %s. %d are new.", v.Origin, entriesText(v.Size), c.To, v.New)
	a.Say("Check the copy at any time, offline, with: sheaf log verify --dir %s", terminal.ShellWord(c.To))
	return nil
}
