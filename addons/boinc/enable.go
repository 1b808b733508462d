package boinc

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/sheafgrid/sheaf/addons/boinc/formats"
	"github.com/sheafgrid/sheaf/addons/boinc/gateway"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli/operate"
	"github.com/sheafgrid/sheaf/coordinator/admin"
	"github.com/sheafgrid/sheaf/internal/fsutil/userdir"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/account"
)

type app = terminal.Terminal

// OperatorCommand is sheaf operator boinc.
type OperatorCommand struct {
	Enable  enableCommand  `cmd:"" help:"Turn BOINC on for the whole cluster, or publish a new version for BOINC clients."`
	Disable disableCommand `cmd:"" help:"Stop serving BOINC clients. Their accounts are kept."`
	Key     keyCommand     `cmd:"" help:"Generate the code-signing key."`
	Sign    signCommand    `cmd:"" help:"Sign this program, or a release, for coordinators to serve."`
	Rotate  rotateCommand  `cmd:"" help:"Replace the code-signing key. Clients switch automatically."`
	Move    moveCommand    `cmd:"" help:"Take over a BOINC project's programs, accounts, teams, credit and address."`
}

type enableCommand struct {
	Dir       string `arg:"" optional:"" help:"Signed directory to publish unchanged (from sheaf operator boinc sign). If omitted, the programs are signed first." type:"path"`
	Release   string `help:"Sign the programs in this directory, which must hold a release of this version. Default: sign this program." type:"path" placeholder:"DIR"`
	StartOver bool   `help:"With a directory: publish it even if attached clients do not trust the signing key. All clients must then reattach."`
	appsFlags
	keyFlag
	operate.Flags
}

func (c *enableCommand) Run(a *app) error {
	switch {
	case c.Dir != "" && c.Release+c.Apps != "":
		return terminal.Usagef("give either a signed directory or --release and --apps")
	case c.Dir == "" && c.StartOver:
		return terminal.Usagef("--start-over needs a directory; make one with: sheaf operator boinc sign DIR --key FILE")
	}
	s, err := c.Operator(a)
	if err != nil {
		return err
	}
	if _, err := s.Members(a.Context); err != nil { // do not create a signing key for a user who is not an operator
		return err
	}
	// A new certificate may take a few seconds to be announced.
	cluster, err := s.AwaitCluster(a.Context, func(v protocol.ClusterView) error { return gateway.CheckMembers(v.Members) })
	if err != nil {
		return err
	}
	present, err := account.Get[protocol.BOINCApplication](a.Context, s.Account, protocol.PathBOINC)
	if err != nil {
		return err
	}
	signed, err := c.application(a, s, present)
	if err != nil {
		return err
	}
	done, err := publish(a, s, signed, c.StartOver)
	if err != nil {
		return err
	}
	when, err := setEnabled(a, s, true)
	if err != nil {
		return err
	}
	url := cmp.Or(present.MovedURL, c.projectURL(cluster))
	a.Print(struct {
		Existed     bool              `json:"existed"`
		Fingerprint string            `json:"fingerprint"`
		URL         string            `json:"url"`
		Versions    []formats.Version `json:"versions"`
	}{done.Existed, signed.Key.Fingerprint(), url, signed.Versions})
	a.Say("Published with key %s:", signed.Key.Fingerprint())
	showVersions(a, signed)
	a.Say("All coordinators serve BOINC %s. Volunteers add this project: %s", when, url)
	SayOutdated(a, signed, cluster.MinClient)
	return nil
}

// projectURL returns the address for volunteers. It prefers the address that the user gave, if that belongs to a
// member.
func (c *enableCommand) projectURL(cluster protocol.ClusterView) string {
	url := account.BaseURL(c.Server[0])
	if len(cluster.Members) > 0 && !slices.ContainsFunc(cluster.Members, func(m protocol.Member) bool { return m.URL == url }) {
		url = cluster.Members[0].URL
	}
	return url + "/"
}

// application opens the signed folder, or signs this program as the successor of the cluster's application.
func (c *enableCommand) application(a *app, s *admin.Client, present protocol.BOINCApplication) (*formats.Application, error) {
	served, err := listedIn(present)
	if err != nil {
		return nil, err
	}
	if c.Dir != "" {
		signed, err := formats.OpenApplication(a.Context, c.Dir)
		if err != nil || c.StartOver {
			return signed, err
		}
		return signed, signed.CheckReplaces(served) // before the upload
	}
	programs, err := readPrograms(a.Context, c.Release)
	if err != nil {
		return nil, err
	}
	apps, err := c.read(a)
	if err != nil {
		return nil, err
	}
	dir := filepath.Join(userdir.Data(), "boinc")
	trusted := formats.PublicKey(present.MovedKey)
	if served != nil {
		trusted = served.Key
	}
	keys, err := c.load(a)
	if trusted != "" && !keys.Has(trusted) {
		return nil, fmt.Errorf("attached clients trust the code-signing key %s, but %w", trusted.Fingerprint(), cmp.Or(err, fmt.Errorf("it is not in %s; specify the key file with --key", c.Key)))
	}
	if served != nil {
		err = formats.CatchUp(a.Context, dir, served, func(v *formats.Signed) ([]byte, error) {
			a.Say("Downloading %s.", v.File)
			return s.Read(a.Context, gateway.ProgramPath(v), v.Size)
		})
		if err != nil {
			return nil, err
		}
	}
	if keys, err = c.keysFor(a, dir); err != nil {
		return nil, err
	}
	return formats.Sign(a.Context, dir, keys, programs, apps...)
}

// SayOutdated tells the operator if an application, which may be nil, has programs older than the minimum version.
func SayOutdated(a *app, signed *formats.Application, minimum string) {
	if signed != nil && slices.ContainsFunc(signed.Versions, func(v formats.Version) bool { return protocol.Outdated(v.Sheaf, minimum) }) {
		a.Say("BOINC clients whose program is older than %s get no work. Publish a newer release with: sheaf operator boinc enable --release DIR", minimum)
	}
}

// setEnabled sets boinc.enabled in the policy, and returns when that takes effect, in words.
func setEnabled(a *app, s *admin.Client, on bool) (when string, err error) {
	v, err := s.Policy(a.Context)
	if err != nil {
		return "", err
	}
	next := v.Latest()
	if next.BoincOff == on {
		next.BoincOff = !on
		_, err = s.Call(a.Context, protocol.PurposeSetPolicy, protocol.SetPolicy{Policy: next})
	}
	if days := v.Policy.Days(&next); days > 0 && v.Policy.BoincOff == on {
		return fmt.Sprintf("within %s, when the pending policy takes effect", terminal.Plural(int(days), "day")), err
	}
	return "from now on", err
}

type disableCommand struct{ operate.Flags }

func (c *disableCommand) Run(a *app, s *admin.Client) error {
	when, err := setEnabled(a, s, false)
	if err != nil {
		return err
	}
	a.Print(struct {
		Enabled bool `json:"enabled"`
	}{false})
	a.Say("BOINC clients will be rejected %s. Their accounts and credit are kept.", when)
	return nil
}

// Served returns the application that the cluster serves, or nil.
func Served(ctx context.Context, c *admin.Client) (*formats.Application, error) {
	v, err := account.Get[protocol.BOINCApplication](ctx, c.Account, protocol.PathBOINC)
	if err != nil {
		return nil, err
	}
	return listedIn(v)
}

func listedIn(v protocol.BOINCApplication) (*formats.Application, error) {
	if v.List == "" {
		return nil, nil
	}
	return formats.DecodeList([]byte(v.List))
}
