// Package tray decides what the tray program does and shows. It makes no calls to Windows, so it is tested everywhere.
package tray

import (
	"errors"
	"fmt"
	"strings"
)

// Action is what a command line asks the tray program to do.
type Action string

// The actions, named by their flags.
const (
	Run       Action = "--"
	Open      Action = "--open"
	Quit      Action = "--quit"
	Install   Action = "--install"
	Uninstall Action = "--uninstall"
	Check     Action = "--check" // only exit successfully; an update tests the new program this way

	BeforeUpgrade Action = "--before-upgrade" // a newer installer runs this, so it must never change
	AfterUpgrade  Action = "--after-upgrade"
)

// Request is a parsed command line.
type Request struct {
	Action Action
	Dir    string   // the data directory; empty for the installed client
	Link   string   // for Open; the client checks its contents
	Args   []string // for Run: the client's command line, if it is not the usual one
}

// ErrBadLink is returned for anything after --open that is not a single sheaf: link.
var ErrBadLink = errors.New("this is not a valid Sheaf link, so it was ignored. Open Sheaf from the Start menu, and enter the cluster's address there")

// Parse reads the command line. Windows pastes a link into `--open "%1"` without escaping it, so a link with quotes
// becomes several arguments. For that reason, nothing after --open is ever read as a flag.
func Parse(args []string) (Request, error) {
	r := Request{Action: Run}
	if len(args) >= 2 && args[0] == "--data" {
		r.Dir, args = args[1], args[2:]
	}
	if len(args) > 0 {
		r.Action, args = Action(args[0]), args[1:]
	}
	switch r.Action {
	case Open:
		if len(args) > 1 || len(args) == 1 && !isLink(args[0]) {
			return Request{}, ErrBadLink
		}
		r.Link = strings.Join(args, "")
		return r, nil
	case Run, Quit, Install, Uninstall, Check, BeforeUpgrade, AfterUpgrade:
		if len(args) == 0 {
			return r, nil
		}
		if r.Action == Run && r.Dir != "" {
			r.Args = args
			return r, nil
		}
	}
	return Request{}, fmt.Errorf("invalid use of %.40q. Usage: sheaf-tray [--data DIR] [--open [LINK] | --quit | --install | --uninstall]", r.Action)
}

func isLink(text string) bool {
	unescaped := func(r rune) bool { return r <= ' ' || r > '~' || r == '"' || r == '\\' }
	return strings.HasPrefix(strings.ToLower(text), "sheaf:") && !strings.ContainsFunc(text, unescaped)
}
