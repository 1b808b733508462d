package main

import (
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/sheafgrid/sheaf/addons/manual"
	"github.com/sheafgrid/sheaf/internal/terminal"
)

type completionCommand struct {
	Shell string   `arg:"" enum:"bash,zsh,fish" help:"The shell: bash, zsh or fish."`
	Words []string `arg:"" optional:"" sep:"none" help:"Used by the script: the words typed so far, of which the last is completed."`
}

func (c *completionCommand) Run(a *app) error {
	text := manual.CompletionScripts[c.Shell]
	if len(c.Words) > 0 {
		root, err := commandTree()
		if err != nil {
			return err
		}
		text = strings.Join(manual.Complete(root, c.Words), "\n")
	}
	a.Print(map[string]string{"text": text})
	if text != "" {
		a.Say("%s", text)
	}
	return nil
}

type manualCommand struct {
	Dir      string `arg:"" help:"Directory for the pages; it is created if necessary." type:"path"`
	Markdown bool   `help:"Write Markdown instead of man pages."`
}

func (c *manualCommand) Run(a *app) error {
	root, err := commandTree()
	if err != nil {
		return err
	}
	pages := manual.ManPages(root)
	if c.Markdown {
		pages = manual.Markdown(root)
	}
	if err := os.MkdirAll(c.Dir, 0o777); err != nil {
		return err
	}
	for name, text := range pages {
		if err := os.WriteFile(filepath.Join(c.Dir, name), []byte(text), 0o666); err != nil {
			return err
		}
	}
	a.Print(map[string]int{"pages": len(pages)})
	a.Say("Wrote %s to %s.", terminal.Plural(len(pages), "page"), c.Dir)
	return nil
}

// commandTree returns all commands, with help that does not depend on the user, the machine or the build.
func commandTree() (*kong.Node, error) {
	const data = "~/.local/share/sheaf"
	parser, err := newParser(&commands{}, io.Discard, io.Discard, func(int) {},
		kong.Vars{"dataHome": data, "clientHere": data + "/client", "accountFile": data + "/account.key", "engines": "see --help-all for this build's engines"})
	if err != nil {
		return nil, err
	}
	return parser.Model.Node, nil
}
