package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/client/control"
	"github.com/sheafgrid/sheaf/client/steer"
	"github.com/sheafgrid/sheaf/client/update"
	"github.com/sheafgrid/sheaf/examples"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
)

// Releases are built with these: go build -ldflags "-X main.releaseKey=RW… -X main.releaseFrom=https://…".
var (
	releaseKey  string // minisign's public key that signs the next ones; "": none is trusted but one that the owner names
	releaseFrom string // the folder in which the newest one is; "": the owner says where
)

type clientUpdateCommand struct {
	Check   bool   `help:"Only say whether there is a newer version."`
	Auto    string `help:"on: the client looks for updates once a day. off: it does not, which is the default." enum:"on,off," default:"" placeholder:"on|off"`
	From    string `help:"Where to find releases. The client remembers it." placeholder:"URL"`
	Key     string `help:"Public key that releases are signed with, as minisign prints it. The client remembers it. Only for programs built without a key." placeholder:"KEY"`
	Account string `help:"File with your account's key, to try the new version with. Default: ${default}." default:"${accountFile}" type:"path" placeholder:"FILE"`
	steerFlags
}

func (c *clientUpdateCommand) Run(a *app) error {
	c.Account = keyOf(c.Data, c.Account)
	u, err := newUpdater(c.Data)
	if err != nil {
		return err
	}
	wishes, err := c.wishes(u)
	if err != nil {
		return err
	}
	if c.Check {
		return c.check(a, u)
	}
	if c.Auto != "" {
		text := "The client updates only when you ask for it."
		if wishes.Auto {
			text = "A running client looks for updates once a day."
		}
		a.Print(map[string]any{"auto": wishes.Auto, "text": text})
		a.Say("%s", text)
		return nil
	}
	if runs, err := c.running(a.Context); err != nil {
		return err
	} else if runs {
		return c.ask(a, wishes)
	}
	if foreign(c.Data) {
		return fmt.Errorf("%s belongs to another user; start its client, and ask again: it updates itself", c.Data)
	}
	if _, err := os.Stat(filepath.Join(c.Data, clientMark)); err == nil {
		u.Trial = trialOf([]string{"client", "run", "--data", c.Data, "--account", c.Account}, c.Data)
	}
	found, err := u.Find(a.Context)
	if err != nil {
		return err
	}
	if found == nil {
		c.tell(a, u, fmt.Sprintf("Version %s is the newest.", u.Version))
		return nil
	}
	a.Say("Downloading version %s and trying it.", found.Version)
	staged, err := u.Stage(a.Context, found)
	if err != nil {
		return err
	}
	text, err := staged.Take(a.Context)
	if err != nil {
		return err
	}
	c.tell(a, u, text)
	return nil
}

// running reports whether a client uses the data folder. One that starts or ends just now is waited for.
func (c *clientUpdateCommand) running(ctx context.Context) (bool, error) {
	for end := time.Now().Add(time.Minute); ; {
		if _, err := control.Ask(ctx, c.Data, nil); !errors.Is(err, control.ErrNotRunning) {
			return err == nil, err
		}
		if _, err := os.Stat(c.Data); err != nil {
			return false, nil
		}
		release, err := fsutil.Lock(filepath.Join(c.Data, "lock"))
		if err == nil {
			return false, release()
		}
		if !errors.Is(err, fsutil.ErrLocked) || time.Now().After(end) {
			return false, err
		}
		select {
		case <-ctx.Done():
			return false, ctx.Err()
		case <-time.After(200 * time.Millisecond):
		}
	}
}

func (c *clientUpdateCommand) tell(a *app, u *update.Updater, text string) {
	a.Print(map[string]any{"version": u.Version, "text": text})
	a.Say("%s", text)
}

// wishes are what the owner wants of updates, with what is said now.
func (c *clientUpdateCommand) wishes(u *update.Updater) (w update.Wishes, err error) {
	if w, err = update.LoadWishes(c.Data); err != nil || c.Auto+c.From+c.Key == "" {
		return w, err
	}
	said := update.Wishes{From: c.From, Key: strings.TrimSpace(c.Key)}
	if err := said.Validate(); err != nil {
		return w, terminal.WithExit(err, terminal.ExitUsage)
	}
	switch {
	case said.Key == "":
	case releaseKey != "" && releaseKey != said.Key:
		return w, terminal.Usagef("this program was built with another key, and trusts no other one")
	case w.Key != "" && w.Key != said.Key:
		return w, terminal.Usagef("another key is trusted already; if you are sure that it has changed, take the old one out of %s first", filepath.Join(c.Data, "update.json"))
	default:
		w.Key = said.Key
	}
	if said.From != "" {
		w.From = said.From
	}
	if c.Auto != "" {
		w.Auto = c.Auto == "on"
	}
	if c.Auto == "on" {
		if err := u.Able(w); err != nil {
			return w, fmt.Errorf("a running client would find none: %w", err)
		}
	}
	if err := os.MkdirAll(c.Data, 0o700); err != nil {
		return w, err
	}
	return w, w.Save(c.Data)
}

// check says whether there is a newer version.
func (c *clientUpdateCommand) check(a *app, u *update.Updater) error {
	found, err := u.Find(a.Context)
	if err != nil {
		return err
	}
	newest, text := u.Version, fmt.Sprintf("Version %s is the newest.", u.Version)
	if found != nil {
		newest, text = found.Version, fmt.Sprintf("Version %s is there; this is %s. To take it: sheaf client update", found.Version, u.Version)
	}
	a.Print(map[string]any{"version": u.Version, "newest": newest, "newer": found != nil})
	a.Say("%s", text)
	return nil
}

// answerWithin is how long a running client may take to fetch a version and to try it.
const answerWithin = 30 * time.Minute

// ask has the running client update itself.
func (c *clientUpdateCommand) ask(a *app, w update.Wishes) error {
	w.Asked++
	if err := w.Save(c.Data); err != nil {
		return err
	}
	a.Say("The client is looking for a newer version.")
	ctx, cancel := context.WithTimeout(a.Context, answerWithin)
	defer cancel()
	for {
		r, err := update.LoadRecord(c.Data)
		if err != nil {
			return err
		}
		if r.Answered >= w.Asked {
			if r.Failed {
				return errors.New(r.Text)
			}
			a.Print(map[string]any{"text": r.Text, "waits": r.Ready})
			a.Say("%s", r.Text)
			return nil
		}
		select {
		case <-ctx.Done():
			if a.Context.Err() != nil {
				return a.Context.Err()
			}
			return fmt.Errorf("the client has not answered after %s; what it does is in its log", answerWithin)
		case <-time.After(200 * time.Millisecond):
		}
	}
}

func newUpdater(data string) (*update.Updater, error) {
	v, err := protocol.ParseReleaseVersion(version)
	if err != nil {
		return nil, fmt.Errorf("this program was built without a version that can be compared: %w", err)
	}
	module, err := fs.ReadFile(examples.Files(), "primes/count.wasm")
	if err != nil {
		return nil, err
	}
	primes := update.Task{Module: module, Args: []string{"0", "100000"}, Stdout: "0,100000,9592,1224"}
	program, err := update.Running()
	return &update.Updater{Dir: data, Version: v, Key: releaseKey, From: releaseFrom, Program: program, Task: primes}, err
}

// trialOf starts a new version with the command line that it will have.
func trialOf(args []string, data string) *update.Trial {
	return &update.Trial{Args: args, Answers: func(ctx context.Context) error {
		_, err := control.Ask(ctx, data, nil)
		return err
	}}
}

// updates has a running client replaced when there is a newer version.
type updates struct {
	*update.Updater
	log    *slog.Logger
	staged *update.Staged // is to be taken when the client has ended
}

// newUpdates returns nil where nothing can be replaced: where a client is only tried.
func newUpdates(data string, log *slog.Logger) *updates {
	if os.Getenv(update.TrialMark) != "" {
		return nil
	}
	u, err := newUpdater(data)
	if err != nil {
		log.Warn("no updates are looked for", "error", err)
		return nil
	}
	u.Trial = trialOf(os.Args[1:], data)
	return &updates{Updater: u, log: log}
}

// follow ends the client when a newer version is ready, and no task loses work by it.
func (u *updates) follow(ctx context.Context, owner *steer.Client, end func()) {
	if u == nil {
		return
	}
	u.Barred = owner.Barred // releases are larger than most inputs
	if u.staged = u.Follow(ctx, func() bool { return owner.Interruptible(time.Minute) }, newRandom(), u.log); u.staged != nil {
		end()
	}
}

// take replaces this process by a newer version, or by itself where that one does not work. It returns at once where
// there is none.
func (u *updates) take(a *app) error {
	if u == nil || u.staged == nil {
		return nil
	}
	a.Say("Trying version %s.", u.staged.Version)
	text, err := u.staged.Take(a.Context)
	if a.Context.Err() != nil {
		return nil // Ctrl-C
	}
	if err != nil {
		u.log.Warn("updating", "error", err)
	}
	a.Say("%s", text)
	return u.Program.Restart(os.Args[1:])
}
