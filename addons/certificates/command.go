package certificates

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/members"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
)

// Command is sheaf operator certificate.
type Command struct {
	Cert   string `arg:"" optional:"" help:"PEM file with the certificate and its chain, such as fullchain.pem." type:"path"`
	Key    string `arg:"" optional:"" help:"PEM file with the private key, unless the certificate file includes the key." type:"path"`
	Remove bool   `help:"Go back to the cluster's own certificate."`
	Data   string `help:"Data directory of the coordinator on this machine. Default: ${default}." default:"/var/lib/sheaf" type:"path" placeholder:"DIR"`
}

// certificateView describes the certificate that browsers get from a coordinator.
type certificateView struct {
	Served  bool      `json:"served"` // false: the coordinator did not answer, and the other fields are missing
	URL     string    `json:"url,omitempty"`
	Own     bool      `json:"own,omitempty"`
	Issuer  string    `json:"issuer,omitempty"`
	Expires time.Time `json:"expires,omitzero"`
}

// Run makes any change that was asked for, and shows what the coordinator serves.
func (c *Command) Run(a *terminal.Terminal) error {
	if c.Remove && c.Cert != "" {
		return terminal.Usagef("give either a certificate or --remove")
	}
	own, err := c.ownAddress()
	if err != nil {
		return err
	}
	isOwn := func(chain []*x509.Certificate) bool { return protocol.VerifyPin(own.Pin, chain, time.Now()) == nil }
	want := func([]*x509.Certificate) bool { return true }
	switch {
	case c.Remove:
		want, err = isOwn, Uninstall(c.Data)
	case c.Cert != "":
		var leaf *x509.Certificate
		leaf, err = Install(c.Data, c.Cert, cmp.Or(c.Key, c.Cert), own.Hostname(), time.Now())
		want = func(chain []*x509.Certificate) bool { return chain[0].Equal(leaf) }
	}
	if err != nil {
		return err
	}
	chain, err := served(a.Context, own, want)
	switch {
	case err != nil && !c.Remove && c.Cert == "":
		return terminal.WithExit(fmt.Errorf("the coordinator is not responding at its address, %s (%w); check that it is running, and that this machine can reach its own public hostname", own, err), terminal.ExitUnavailable)
	case err != nil:
		a.Print(certificateView{})
		a.Say("Saved the change, but could not confirm it: %s does not answer (%v).", own.Base, err)
		return nil
	case !want(chain):
		return fmt.Errorf("saved the change, but %s still serves another certificate. Restart the coordinator if it still runs an older version, and remove --tls-cert, --acme or --tls off if it has one of those; otherwise see its log", own.Base)
	}
	v := certificateView{Served: true, URL: own.Base, Own: isOwn(chain), Issuer: chain[0].Issuer.String(), Expires: chain[0].NotAfter}
	if v.Own {
		v.URL = own.String()
		a.Say("This coordinator serves the cluster's own certificate. Browsers warn about it, and BOINC clients refuse it.")
	} else {
		a.Say("This coordinator serves your certificate. Clients that know the cluster's fingerprint keep working.")
		a.Item("issuer", "%s", terminal.Printable(v.Issuer))
		a.Item("expires", "%s", v.Expires.UTC().Format("2006-01-02 15:04 UTC"))
	}
	a.Item("address", "%s", v.URL)
	a.Print(v)
	return nil
}

// ownAddress returns the coordinator's address with the cluster's fingerprint.
func (c *Command) ownAddress() (own protocol.Address, err error) {
	id, err := members.ReadIdentity(c.Data)
	for i := 0; i < 50 && errors.Is(err, fs.ErrNotExist) && fsutil.Exists(c.Data); i++ { // the service may have started just now
		time.Sleep(100 * time.Millisecond)
		id, err = members.ReadIdentity(c.Data)
	}
	switch {
	case errors.Is(err, fs.ErrNotExist), err == nil && id.URL == "":
		return own, fmt.Errorf("no coordinator has run in %s; start one first, or specify its data directory with --data", c.Data)
	case errors.Is(err, fs.ErrPermission):
		return own, fmt.Errorf("you do not have permission to read %s; run this command with sudo", c.Data)
	case err != nil:
		return own, err
	}
	authority, err := id.AuthorityForClients()
	if err != nil {
		return own, err
	}
	own, err = protocol.ParseAddress(id.URL)
	if err == nil && !own.Encrypted() {
		err = fmt.Errorf("this coordinator speaks plain HTTP at %s; restart it with --tls own --advertise https://NAME:PORT first", own.Base)
	}
	own.Pin = authority.Fingerprint()
	return own, err
}
