package main

import (
	"fmt"
	"io"
	"path/filepath"
	"slices"

	gateway "github.com/sheafgrid/sheaf/coordinator/boinc"
	"github.com/sheafgrid/sheaf/internal/boinc"
	"github.com/sheafgrid/sheaf/internal/quantity"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
)

type operatorBOINCEnableCommand struct {
	Dir       string `arg:"" optional:"" help:"Folder from sheaf operator boinc sign, to publish as it is. Without it, this command signs first." type:"path"`
	Release   string `help:"Folder with a release of this version, whose programs to sign. Default: this program." type:"path" placeholder:"DIR"`
	StartOver bool   `help:"With a folder: publish it although attached clients do not trust its key. They must all attach again."`
	boincKeyFlag
	serverFlags
}

func (c *operatorBOINCEnableCommand) Run(a *app) error {
	switch {
	case c.Dir != "" && c.Release != "":
		return terminal.Usagef("give either a signed folder or --release")
	case c.Dir == "" && c.StartOver:
		return terminal.Usagef("--start-over needs a folder; make one with: sheaf operator boinc sign DIR --key FILE")
	}
	s, err := c.upgradedOperator(a)
	if err != nil {
		return err
	}
	cluster, err := s.readyForBOINC(a)
	if err != nil {
		return err
	}
	signed, err := c.application(a, s)
	if err != nil {
		return err
	}
	for _, v := range signed.Versions {
		a.Say("Uploading the program for %s (%s).", v.Platform, quantity.BytesText(v.Size))
		err := s.Remote.Upload(a.Context, s.Key, protocol.PathBlobs, v.SHA256, v.Size, func() (io.ReadCloser, error) { return signed.Open(v.File) })
		if err != nil {
			return err
		}
	}
	done, err := s.Call(a.Context, protocol.PurposeServeBOINC, protocol.BOINCApplication{List: string(signed.List()), StartOver: c.StartOver})
	if err != nil {
		return err
	}
	when, err := s.switchBOINC(a, true)
	if err != nil {
		return err
	}
	url := c.projectURL(cluster)
	a.Print(map[string]any{"url": url, "fingerprint": signed.Key.Fingerprint(), "versions": signed.Versions, "existed": done.Existed})
	a.Say("Published with key %s:", signed.Key.Fingerprint())
	a.Say("")
	showBOINCVersions(a, signed)
	a.Say("")
	a.Say("All coordinators serve BOINC %s. Volunteers add this project: %s", when, url)
	sayOutdatedBOINC(a, signed, cluster.MinClient)
	return nil
}

// projectURL returns the address for volunteers: that of the coordinator which the user named, if it is a member's.
func (c *operatorBOINCEnableCommand) projectURL(cluster protocol.ClusterView) string {
	url := base(c.Server[0])
	if len(cluster.Members) > 0 && !slices.ContainsFunc(cluster.Members, func(m protocol.Member) bool { return m.URL == url }) {
		url = cluster.Members[0].URL
	}
	return url + "/"
}

// readyForBOINC checks the coordinators' addresses. It allows a few seconds for a new certificate to be announced.
func (s *session) readyForBOINC(a *app) (protocol.ClusterView, error) {
	if _, err := s.members(a.Context); err != nil { // before a signing key is created for someone who is not an operator
		return protocol.ClusterView{}, err
	}
	return s.awaitCluster(a, func(v protocol.ClusterView) error { return gateway.CheckMembers(v.Members) })
}

// application opens the signed folder, or signs this program as the successor of the cluster's application.
func (c *operatorBOINCEnableCommand) application(a *app, s *session) (*boinc.Application, error) {
	served, err := s.boincApplication(a)
	if err != nil {
		return nil, err
	}
	if c.Dir != "" {
		signed, err := boinc.OpenApplication(a.Context, c.Dir)
		if err != nil || c.StartOver {
			return signed, err
		}
		return signed, signed.CheckReplaces(served) // before the upload
	}
	programs, err := (&operatorBOINCSignCommand{Release: c.Release}).programs(a)
	if err != nil {
		return nil, err
	}
	dir := filepath.Join(dataHome(), "boinc")
	if served != nil {
		keys, err := c.load(a)
		if err != nil || !keys.Has(served.Key) {
			return nil, fmt.Errorf("attached clients trust the code-signing key %s, which is not in %s; name its file with --key", served.Key.Fingerprint(), c.Key)
		}
		err = boinc.CatchUp(a.Context, dir, served, func(v boinc.Version) ([]byte, error) {
			a.Say("Downloading the current program for %s.", v.Platform)
			return s.read(a.Context, gateway.ProgramPath(v), v.Size)
		})
		if err != nil {
			return nil, err
		}
	}
	keys, err := c.keysFor(a, dir)
	if err != nil {
		return nil, err
	}
	return boinc.Sign(a.Context, dir, keys, programs)
}

// boincApplication returns the application that the cluster serves, or nil.
func (s *session) boincApplication(a *app) (*boinc.Application, error) {
	v, err := get[protocol.BOINCApplication](a.Context, s, protocol.PathBOINC)
	if err != nil || v.List == "" {
		return nil, err
	}
	return boinc.DecodeList([]byte(v.List))
}

func sayOutdatedBOINC(a *app, signed *boinc.Application, minimum string) {
	if signed != nil && slices.ContainsFunc(signed.Versions, func(v boinc.Version) bool { return protocol.Outdated(v.Sheaf, minimum) }) {
		a.Say("BOINC clients whose program is older than %s get no work. Publish a newer release with: sheaf operator boinc enable --release DIR", minimum)
	}
}

// switchBOINC sets boinc.enabled in the policy, and returns when that takes effect, in words.
func (s *session) switchBOINC(a *app, on bool) (when string, err error) {
	v, err := get[protocol.PolicyView](a.Context, s, protocol.PathPolicy)
	if err != nil {
		return "", err
	}
	next := v.Latest()
	if next.BoincOff == on {
		next.BoincOff = !on
		_, err = s.operate(a, protocol.PurposeSetPolicy, protocol.SetPolicy{Policy: next})
	}
	if days := v.Policy.Days(&next); days > 0 && v.Policy.BoincOff == on {
		return fmt.Sprintf("within %s, when the pending policy takes effect", terminal.Plural(int(days), "day")), err
	}
	return "from now on", err
}

type operatorBOINCDisableCommand struct{ serverFlags }

func (c *operatorBOINCDisableCommand) Run(a *app) error {
	s, err := c.operator(a)
	if err != nil {
		return err
	}
	when, err := s.switchBOINC(a, false)
	if err != nil {
		return err
	}
	a.Print(map[string]any{"enabled": false})
	a.Say("BOINC clients are turned away %s. Their accounts and credit stay.", when)
	return nil
}
