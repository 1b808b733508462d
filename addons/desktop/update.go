package desktop

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/manage"
	"github.com/sheafgrid/sheaf/addons/desktop/steer"
	"github.com/sheafgrid/sheaf/addons/desktop/supervise"
	"github.com/sheafgrid/sheaf/addons/desktop/update"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/examples"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/protocol"
)

type updateCommand struct {
	Check   bool   `help:"Only check whether there is a newer version."`
	Auto    string `help:"Whether the client checks for updates once a day. Default: off." enum:"on,off," default:"" placeholder:"on|off"`
	From    string `help:"Where to find releases. The client remembers this URL." placeholder:"URL"`
	Key     string `help:"Public key that releases are signed with, in minisign format. The client remembers the key. Only for builds without an embedded key." placeholder:"KEY"`
	Account string `help:"File with your account's key, used to test the new version. Default: ${default}." default:"${accountFile}" type:"path" placeholder:"FILE"`
	dataFlag
}

// updateResult is the outcome of the update command. Each mode of the command sets only some of the fields.
type updateResult struct {
	Auto    *bool           `json:"auto,omitempty"`
	Newer   *bool           `json:"newer,omitempty"`
	Newest  *update.Version `json:"newest,omitempty"`
	Text    string          `json:"text,omitempty"`
	Version *update.Version `json:"version,omitempty"`
	Waits   *bool           `json:"waits,omitempty"`
}

func (c *updateCommand) Run(a *app) error {
	r, err := c.update(a)
	if err != nil {
		return err
	}
	a.Say("%s", r.Text)
	if c.Check {
		r.Text = "" // not part of the JSON for --check
	}
	a.Print(r)
	return nil
}

// update does what the flags ask for. A running client updates itself; otherwise this process replaces the program.
func (c *updateCommand) update(a *app) (r updateResult, err error) {
	u, err := newUpdater(c.Data)
	if err != nil {
		return r, err
	}
	preferences, err := c.savePreferences(u)
	switch {
	case err != nil:
		return r, err
	case c.Check:
		return c.updateHere(a, u)
	case c.Auto == "on":
		return updateResult{Auto: new(true), Text: "The client will check for updates once a day while it is running."}, nil
	case c.Auto == "off":
		return updateResult{Auto: new(false), Text: "The client updates only when you ask for it."}, nil
	}
	switch running, err := manage.IsRunning(a.Context, c.Data); {
	case err != nil:
		return r, err
	case running:
		a.Say("The client is looking for a newer version.")
		outcome, err := update.Request(a.Context, c.Data, preferences)
		if err == nil && outcome.Failed {
			err = errors.New(outcome.Text)
		}
		return updateResult{Text: outcome.Text, Waits: &outcome.Ready}, err
	case manage.IsForeign(c.Data):
		return r, fmt.Errorf("%s belongs to another user; start that user's client and run this command again, so that it can update itself", c.Data)
	case manage.HasRun(c.Data):
		u.Trial = newTrial([]string{"client", "run", "--data", c.Data, "--account", manage.AccountFile(c.Data, c.Account)}, c.Data)
	}
	return c.updateHere(a, u)
}

// updateHere looks for a newer version from this process, and installs it unless --check is given.
func (c *updateCommand) updateHere(a *app, u *update.Updater) (updateResult, error) {
	r := updateResult{Version: &u.Version, Text: fmt.Sprintf("Version %s is the newest.", u.Version)}
	found, err := u.Find(a.Context)
	if c.Check {
		r.Newer, r.Newest = new(found != nil), r.Version
	}
	if found == nil {
		return r, err
	}
	if c.Check {
		r.Newest, r.Text = &found.Version, fmt.Sprintf("Version %s is available; you have %s. To install it: sheaf client update", found.Version, u.Version)
		return r, nil
	}
	a.Say("Downloading and testing version %s.", found.Version)
	staged, err := u.Stage(a.Context, found)
	if err == nil {
		r.Text, err = staged.Take(a.Context)
	}
	return r, err
}

// savePreferences saves --auto, --from and --key, if any is given, and returns the owner's update preferences.
func (c *updateCommand) savePreferences(u *update.Updater) (w update.Wishes, err error) {
	if w, err = update.LoadWishes(c.Data); err != nil || c.Auto+c.From+c.Key == "" {
		return w, err
	}
	if err := u.Merge(&w, update.Wishes{From: c.From, Key: strings.TrimSpace(c.Key)}); err != nil {
		return w, badUsage(err)
	}
	if c.Auto != "" {
		w.Auto = c.Auto == "on"
	}
	if c.Auto == "on" {
		if err := u.Able(w); err != nil {
			return w, fmt.Errorf("automatic updates would not work: %w", err)
		}
	}
	return w, w.Save(c.Data)
}

// newUpdater returns an updater for this program, which tests new versions with the primes example.
func newUpdater(data string) (*update.Updater, error) {
	v, err := protocol.ParseReleaseVersion(cli.Version)
	if err != nil {
		return nil, fmt.Errorf("this build has no release version to compare against: %w", err)
	}
	module, err := fs.ReadFile(examples.Files(), "primes/count.wasm")
	if err != nil {
		return nil, err
	}
	primes := update.Task{Module: module, Args: []string{"0", "100000"}, Stdout: "0,100000,9592,1224"}
	program, err := update.Running()
	return &update.Updater{Dir: data, Version: v, Key: cli.ReleaseKey, From: cli.ReleaseFrom, Program: program, Task: primes}, err
}

// newTrial returns a trial that starts a new version with the given arguments, and expects it to answer as a client.
func newTrial(args []string, data string) *update.Trial {
	return &update.Trial{Args: args, Answers: func(ctx context.Context) error { return supervise.Ping(ctx, data) }}
}

// awaitUpdate waits until a newer version is ready, and no task would lose much work in a restart. It returns nil if ctx
// is done first, or if this process cannot be updated. After the client has stopped, the returned function replaces
// this process with the new version, or restarts the old version if the new version fails its trial.
func awaitUpdate(ctx context.Context, a *app, owner *steer.Client) func() error {
	if onTrial() {
		return nil
	}
	log := owner.Config.Logger
	u, err := newUpdater(owner.Config.Dir)
	if err != nil {
		log.Warn("update checks are disabled", "error", err)
		return nil
	}
	args := withoutPermissions(os.Args[1:])
	u.Trial = newTrial(args, u.Dir)
	u.Barred = owner.Barred // network limits apply, because releases are larger than most inputs
	staged := u.Follow(ctx, func() bool { return owner.Interruptible(time.Minute) }, remote.NewRandom(), log)
	if staged == nil {
		return nil
	}
	trial, done := supervise.StandIn(a.Context, u.Dir) // before the client releases its directory
	return func() error {
		a.Say("Testing version %s.", staged.Version)
		text, err := staged.Take(trial)
		if done() {
			return nil
		}
		if err != nil {
			log.Warn("updating", "error", err)
		}
		a.Say("%s", text)
		return u.Program.Restart(a.Context, args)
	}
}
