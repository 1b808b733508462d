package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/client/control"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/client/rules"
	"github.com/sheafgrid/sheaf/client/steer"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/identity"
	"github.com/sheafgrid/sheaf/internal/quantity"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/publisher/numeric"
	"github.com/sheafgrid/sheaf/task"
)

type clientDoctorCommand struct {
	Account    string `help:"File with your account's key. Default: ${default}." default:"${accountFile}" type:"path" placeholder:"FILE"`
	OnlyNative bool   `hidden:"" help:"Print only the finding about native programs; root asks the service's user for it."`
	steerFlags
}

// finding is what the doctor says of one thing.
type finding struct {
	Name string `json:"name"`
	OK   bool   `json:"ok"`
	Text string `json:"text"`
	Mend string `json:"mend,omitempty"` // what to do
}

func healthy(name, format string, args ...any) finding {
	return finding{Name: name, OK: true, Text: fmt.Sprintf(format, args...)}
}

func ill(name string, err error, mend string) finding {
	return finding{Name: name, Text: err.Error(), Mend: mend}
}

func (c *clientDoctorCommand) Run(a *app) error {
	if _, err := os.Stat(c.Data); errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w: %s. Start one with: sheaf client --join URL --allow PROJECT", control.ErrNotRunning, c.Data)
	}
	if c.OnlyNative {
		a.Print(c.tryNative(a))
		return nil
	}
	status, err := control.Ask(a.Context, c.Data, nil)
	if errors.Is(err, control.ErrForeign) {
		return err
	}
	c.Account = keyOf(c.Data, c.Account)
	var all []finding
	failed := 0
	found := func(more ...finding) { // each is told at once: some take seconds to find
		for _, f := range more {
			f.Mend = a.Rewritten(f.Mend)
			all = append(all, f)
			state := "fine"
			if !f.OK {
				state = "WRONG"
				failed++
			}
			a.Item(f.Name, "%-5s  %s", state, f.Text)
			if f.Mend != "" {
				a.Item("", "       %s", f.Mend)
			}
		}
	}
	found(c.folder(), c.rules(), c.key("account", c.Account, identity.Account), c.key("machine", filepath.Join(c.Data, clientMark), identity.Host))
	if err == nil {
		found(nowFinding(&status))
	} else {
		r, _ := rules.Load(rulesPath(c.Data), &plan.Machine{}) // what is wrong with them was said
		status.Clusters, _ = c.kept(r)
	}
	if c.neverStarted() {
		found(healthy("cluster", "none yet; start the client with: sheaf client --join URL --allow PROJECT"))
	} else {
		found(askClusters(a.Context, status.Clusters)...)
	}
	found(c.tryCache(a.Context)...)
	found(trySandbox(a.Context))
	found(c.tryNativeAsOwner(a))
	found(c.tryCards(a.Context, status.Card)...)
	a.Print(map[string]any{"ok": failed == 0, "findings": all})
	if failed > 0 {
		return terminal.Told(terminal.ExitFailed)
	}
	return nil
}

// leastRoom is how much room a data folder needs at least, in bytes: a program with its inputs, and what tasks leave.
const leastRoom = 1 << 30

// neverStarted reports whether the data directory holds settings at most. No keys are expected yet.
func (c *clientDoctorCommand) neverStarted() bool {
	return !isThere(filepath.Join(c.Data, clientMark)) && !isThere(filepath.Join(c.Data, "journal.db"))
}

func (c *clientDoctorCommand) folder() finding {
	probe, err := os.CreateTemp(c.Data, "doctor-*")
	if err != nil {
		return ill("data folder", err, "Change the folder's permissions, or name another one with --data.")
	}
	_ = errors.Join(probe.Close(), os.Remove(probe.Name())) // an empty file does no harm
	free, _, err := fsutil.Space(c.Data)
	if err == nil && free < leastRoom {
		return ill("data folder", fmt.Errorf("the disk of %s has %s left", c.Data, quantity.BytesText(free)), "Free some space: a gigabyte is enough for most programs.")
	}
	return healthy("data folder", "%s, with %s free", c.Data, quantity.BytesText(free))
}

func (c *clientDoctorCommand) rules() finding {
	here := thisMachine()
	r, err := rules.Load(rulesPath(c.Data), &here)
	unfelt := r.When.Missing(here.Senses.Known) | r.When.Needs()&^here.Senses.Known&plan.SenseNetwork
	switch {
	case rules.Missing(err) && c.neverStarted():
		return healthy("rules", "will be created at the first start")
	case err != nil:
		return ill("rules", err, "Correct the file, or delete it and start with: sheaf client --allow PROJECT")
	case !r.AllowAll && len(r.Allow) == 0 && !c.neverStarted():
		return ill("rules", errors.New("no project may compute here"), "Allow one: sheaf client allow PROJECT")
	case unfelt&plan.SenseClock != 0:
		return ill("rules", errors.New("they name hours, but TZ names no time zone"), "Set it where the client is started, as in TZ=Europe/Berlin, or remove it.")
	case unfelt != 0:
		return ill("rules", fmt.Errorf("they need something that this machine cannot measure: %s", unfelt), "Remove that setting: sheaf client set shows all, sheaf client preset standard resets them.")
	}
	f := healthy("rules", "%s at once; projects: %s", terminal.Plural(r.Cores, "task"), projectsText(steer.View(r, &here)))
	f.Mend = strings.Join(doubts(r, &here), " ")
	return f
}

func (c *clientDoctorCommand) key(name, path string, kind identity.Kind) finding {
	key, err := identity.Load(path, kind)
	if errors.Is(err, fs.ErrNotExist) && c.neverStarted() {
		return healthy(name+" key", "will be created at the first start")
	}
	if err != nil {
		return ill(name+" key", err, "Restore the file from a copy. Without it, the client makes a new key at its next start, and is somebody new.")
	}
	return healthy(name+" key", "%s", identity.Name(task.Key(key[len(key)-len(task.Key{}):])))
}

// clockOff is how far a clock may be wrong before certificates and hours are, too.
const clockOff = 5 * time.Minute

// nowFinding is what a running client says of itself. It is wrong where something fails, or is not known, and not where
// the owner wants it to wait.
func nowFinding(s *control.Status) finding {
	if s.Code == plan.CodeUnknown || s.Code == plan.CodeTrouble || s.Code == plan.CodeNoContact {
		return ill("now", errors.New(s.Text), wouldChange[s.Code])
	}
	return healthy("now", "%s", s.Text)
}

// askClusters asks the coordinators of each that the client computes for.
func askClusters(ctx context.Context, clusters []control.Cluster) (all []finding) {
	for _, k := range clusters {
		found := askCoordinators(ctx, k.Members)
		if len(clusters) > 1 {
			found[0].Text = k.Name + ": " + found[0].Text
		}
		all = append(all, found...)
	}
	return all
}

// askCoordinators asks each that the client knows of a cluster. Any one of them is enough.
func askCoordinators(ctx context.Context, urls []string) []finding {
	if len(urls) == 0 {
		return []finding{ill("cluster", errors.New("none is known"), "Name one: sheaf client --join URL")}
	}
	var trouble []string
	mend := "" // what is on the way says so itself
	for _, url := range urls {
		r, err := remote.Open(remote.Config{URLs: []string{url}, PlainHTTP: true, Patience: 5 * time.Second, Random: newRandom(), Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			trouble = append(trouble, err.Error())
			continue
		}
		view, err := r.Cluster(ctx)
		r.Close()
		if err != nil {
			trouble = append(trouble, err.Error())
			if !errors.Is(err, remote.ErrBlocked) {
				mend = "Check that this machine is online. If the cluster has moved, name one of its coordinators: sheaf client --join URL"
			}
			continue
		}
		return []finding{healthy("cluster", "%s answers, of %d", url, len(urls)), clockFinding(time.Now(), time.UnixMilli(int64(view.Time)))}
	}
	return []finding{ill("cluster", errors.New(strings.Join(trouble, "; ")), mend)}
}

// clockFinding holds this machine's clock against the cluster's time. That stands still while no coordinator leads,
// and, on one that follows, while nothing happens: it may well be behind, and only a machine that is behind it has a
// wrong clock.
func clockFinding(here, cluster time.Time) finding {
	if late := cluster.Sub(here); late > clockOff {
		return ill("clock", fmt.Errorf("it is %s behind the cluster's", quantity.DurationText(late)), "If this machine's clock is wrong, set it. Certificates and your hours depend on it.")
	}
	return healthy("clock", "not behind the cluster's")
}

// tryCache checks the cache that the owner named, if there is one.
func (c *clientDoctorCommand) tryCache(ctx context.Context) []finding {
	r, err := rules.Load(rulesPath(c.Data), &plan.Machine{})
	if err != nil || r.Cache == "" {
		return nil
	}
	if err := remote.CheckCache(ctx, r.Cache); err != nil {
		return []finding{ill("cache", fmt.Errorf("%s: %w", r.Cache, err), "Downloads use other sources meanwhile. Check the address and that the cache is running, or turn it off: sheaf client set cache=none")}
	}
	return []finding{healthy("cache", "%s answers; downloads try it first", r.Cache)}
}

// trySandbox runs a small program as volunteers' tasks are run.
func trySandbox(ctx context.Context) finding {
	const mend = "Programs cannot run here. Start the client from a terminal with --verbose to see more; on old or hardened systems its service may forbid new processes."
	command, err := sandbox.ChildCommand()
	if err != nil {
		return ill("sandbox", err, mend)
	}
	one := strings.NewReader("1")
	o, err := sandbox.Runner{Command: command}.Run(ctx, sandbox.Request{
		Module: numeric.Program(), Meter: wasm.BaseMeter, Args: numeric.Tolerance{}.Args(),
		Inputs: []sandbox.InputFile{{Path: "reference/stdout", Size: 1, Content: one}, {Path: "result/stdout", Size: 1, Content: one}},
		Limits: task.Limits{Work: 1e9, Memory: numeric.Memory, Output: 1 << 20, Wall: 60_000},
	}, nil)
	if errors.Is(err, sandbox.ErrWallLimit) {
		return ill("sandbox", errors.New("a small program did not end within a minute"), "Try again when other programs are less busy: Sheaf's tasks run only when nothing else does.")
	}
	if err == nil && o.Exit != 0 {
		err = fmt.Errorf("a test program ended with: %s", o.Exit)
	}
	if err != nil {
		return ill("sandbox", err, mend)
	}
	walls := "two walls behind WebAssembly"
	if o.Landlock < sandbox.EnoughLandlock {
		walls = "one wall behind WebAssembly; Linux 6.7 and later have two"
	}
	return healthy("sandbox", "programs run, with %s", walls)
}

// tryNativeAsOwner runs tryNative as the user who owns the data directory. Root's tasks run as nobody, who cannot enter
// that directory, and root is exempt from restrictions that apply to the client.
func (c *clientDoctorCommand) tryNativeAsOwner(a *app) (f finding) {
	ctx, cancel := context.WithTimeout(a.Context, 3*time.Minute)
	defer cancel()
	cmd := asOwnerOf(ctx, c.Data, "client", "doctor", "--only-native", "--json", "--data", c.Data)
	if cmd == nil {
		return c.tryNative(a)
	}
	out, err := cmd.Output()
	if err = cmp.Or(err, json.Unmarshal(out, &f)); err != nil {
		return healthy("native", "not checked (%v); run this command as the owner of %s", err, c.Data)
	}
	return f
}

// tryNative says whether native programs and images could run, which nobody needs.
func (c *clientDoctorCommand) tryNative(a *app) finding {
	r, wrong := rules.Load(rulesPath(c.Data), &plan.Machine{})
	allowed := wrong == nil && len(r.Native) > 0
	command, err := sandbox.ChildCommand()
	if err == nil {
		err = sandbox.Runner{Command: command}.TryNative(a.Context)
	}
	switch {
	case err != nil && allowed:
		return ill("native", err, "Native programs are skipped until then; others run.")
	case err != nil:
		return healthy("native", "cannot run here, and you do not allow them (%v)", err)
	}
	switch err := imageTrouble(a, c.Data); {
	case err != nil && allowed:
		return ill("native", err, "Container images are skipped until then; others run.")
	case err != nil:
		return healthy("native", "can run, if you allow them for a project, but no container images (%v)", err)
	}
	return healthy("native", "can run, if you allow them for a project; so can container images of up to %s (disk_mib)", quantity.BytesText(client.ImageRoom(&r)))
}
