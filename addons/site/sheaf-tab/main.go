//go:build js

// Sheaf-tab is the volunteer's client, built for a browser. One worker runs it as the agent, and one for each task as
// the sandbox's child. Package addons/site/tab has their scripts, and the built program.
package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	mathrand "math/rand/v2"
	"os"
	"path/filepath"
	"syscall/js"
	"time"

	"github.com/sheafgrid/sheaf/addons/site/invite"
	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/integrity/identity"
	"github.com/sheafgrid/sheaf/internal/platform/browser"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/protocol"
)

// What a tab offers.
const (
	mostDisk  = 1 << 30 // bytes of the browser's storage, and half of the site's quota at most
	saveEvery = 10 * time.Second
)

func main() {
	if child := (sandbox.Extensions{}).Child(os.Args[1:]); child != nil {
		os.Exit(child(nil, nil))
	}
	if err := volunteer(js.Global().Get("order")); err != nil {
		tell("failed", err.Error())
	}
}

// tell sends the page a message.
func tell(kind string, content any) { js.Global().Call("postMessage", map[string]any{kind: content}) }

// volunteer computes as the page orders, until it orders to stop.
func volunteer(order js.Value) error {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	cfg, err := configure(order)
	if err != nil {
		return err
	}
	agent, err := client.Open(cfg)
	if err != nil {
		return err
	}
	if key, err := os.ReadFile(filepath.Join(cfg.Dir, "account.key")); err == nil {
		tell("key", string(key))
	}
	js.Global().Set("obey", js.FuncOf(func(_ js.Value, args []js.Value) any {
		switch order := args[0]; { // a callback must not wait for files or the network
		case order.Get("stop").Truthy():
			stop()
		case order.Get("appear").Truthy():
			go appear(ctx, agent, order.Get("appear"))
		default:
			go agent.SetRules(rules(order)) // the page sends only valid rules
		}
		return nil
	}))
	tell("ready", true)
	go followStatus(ctx, agent)
	err = agent.Run(ctx)
	sendStatus(agent.Status())
	if fsutil.IsNoSpace(err) { // or it could never start again, and clearing the site's data would take its key
		err = errors.Join(errors.New("the browser has no storage space left for this site; the tab has cleared its cache, so start it again"),
			os.RemoveAll(filepath.Join(cfg.Dir, "cache")), os.RemoveAll(filepath.Join(cfg.Dir, "code")))
	}
	return errors.Join(err, agent.Close())
}

// appear sets the account's public name and team, and tells the page how that went.
func appear(ctx context.Context, agent *client.Agent, as js.Value) {
	answer := map[string]any{}
	if err := agent.Appear(ctx, as.Get("name").String(), as.Get("team").String()); err != nil {
		answer["error"] = err.Error()
	}
	tell("appeared", answer)
}

func rules(order js.Value) plan.Rules {
	r := plan.Rules{Cores: order.Get("cores").Int(), Memory: uint64(order.Get("memory").Int()), Paused: order.Get("paused").Truthy()}
	r.Disk = uint64(min(mostDisk, js.Global().Get("quota").Float()/2))
	if project := order.Get("project").String(); project != "" {
		r.Allow = []string{project}
	} else {
		r.AllowAll = true
	}
	return r
}

func configure(order js.Value) (client.Config, error) {
	invitation, err := invited(order)
	if err != nil {
		return client.Config{}, err
	}
	dir, err := folder(order.Get("cluster").String(), invitation)
	if err != nil {
		return client.Config{}, err
	}
	version := order.Get("version").String()
	self, err := standIn(dir, version)
	code := sandbox.NewCodeCache(filepath.Join(dir, "code"), 0)
	return client.Config{
		Dir: dir, URLs: []string{js.Global().Get("origin").String()}, Version: "tab " + version, Invitation: invitation,
		Rules: rules(order), Checkpoint: saveEvery, Sandbox: restarting{sandbox.Runner{Command: []string{self}, Code: code}}, Code: code,
		Sense: func() plan.Machine {
			return plan.Machine{Cores: js.Global().Get("navigator").Get("hardwareConcurrency").Int()}
		},
		RunsLarge: func() bool { return whyNoLarge() == "" },
		Random:    mathrand.New(mathrand.NewPCG(mathrand.Uint64(), mathrand.Uint64())),
		Logger:    slog.New(slog.DiscardHandler), // the page shows what matters
		Observe:   observe,
		Succeeded: sendPreview,
		Farewell:  func(request []byte) { tell("farewell", browser.Array(request)) },
	}, err
}

// invited is who the tab is, if the visitor brought a link or the file with an account's key. It keeps no such key.
func invited(order js.Value) (*identity.Invitation, error) {
	if file := order.Get("keyFile"); file.Truthy() {
		account, err := identity.Decode(browser.Bytes(file), identity.Account)
		if err != nil {
			return nil, fmt.Errorf("the file you chose does not contain an account key: %w", err)
		}
		invitation, err := invite.New(account, rand.Reader)
		if err == nil {
			tell("invitation", invite.Code(invitation))
		}
		return &invitation, err
	}
	if code := order.Get("invitation"); code.Truthy() {
		invitation, err := invite.Parse(code.String())
		return &invitation, err
	}
	return nil, nil
}

// folder is the agent's. The tab's own account outlasts an invitation; of an earlier invitation nothing stays.
func folder(cluster string, invitation *identity.Invitation) (string, error) {
	const own = "own"
	name := own
	if invitation != nil {
		name = identity.Name(protocol.PublicKey(invitation.Host))
	}
	root := filepath.Join("/", cluster)
	others, _ := os.ReadDir(root) // there may be none
	for _, other := range others {
		if other.Name() != name && other.Name() != own {
			if err := os.RemoveAll(filepath.Join(root, other.Name())); err != nil {
				return "", err
			}
		}
	}
	return filepath.Join(root, name), os.MkdirAll(filepath.Join(root, name), 0o700)
}

// standIn is a file that changes when this program does. The sandbox tells by it whether what it has kept still serves.
func standIn(dir, version string) (path string, err error) {
	path = filepath.Join(dir, "version")
	if was, _ := os.ReadFile(path); string(was) != version {
		err = os.WriteFile(path, []byte(version), 0o600)
	}
	return path, err
}
