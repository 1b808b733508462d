package operator

import (
	"context"
	"crypto/rand"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/members"
	"github.com/sheafgrid/sheaf/internal/integrity/identity"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

type keygenCommand struct {
	Account    string `help:"File for an account's key, such as an operator's or a site's." type:"path" placeholder:"FILE"`
	ClusterKey string `help:"File for the key of a new cluster." type:"path" placeholder:"FILE"`
}

func (c *keygenCommand) Run(a *app) error {
	if c.Account == "" && c.ClusterKey == "" {
		return terminal.Usagef("which key? Specify --account FILE, --cluster-key FILE, or both")
	}
	var public struct {
		Account     task.Key    `json:"account,omitzero"`
		Fingerprint task.Digest `json:"fingerprint,omitzero"`
	}
	if c.Account != "" {
		key, _, err := identity.LoadOrCreate(c.Account, identity.Account, rand.Reader)
		if err != nil {
			return err
		}
		public.Account = protocol.PublicKey(key)
		a.Say("Account's public key:  %s", public.Account)
	}
	if c.ClusterKey != "" {
		authority, err := members.EnsureClusterKey(c.ClusterKey)
		if err != nil {
			return err
		}
		public.Fingerprint = authority.Fingerprint()
		a.Say("Cluster's fingerprint: %s", public.Fingerprint)
	}
	a.Print(public)
	a.Say("Keep key files secret, and keep copies: backups do not include them.")
	return nil
}

type initCommand struct {
	Data     string        `help:"Data directory of a coordinator that was started with --peers and is waiting." required:"" type:"path" placeholder:"DIR"`
	Operator task.Key      `help:"Public key of the first operator, from sheaf operator keygen." required:"" placeholder:"KEY"`
	Timeout  time.Duration `help:"How long to wait for the coordinator." default:"60s"`
}

func (c *initCommand) Run(a *app) error {
	ctx, cancel := context.WithTimeout(a.Context, c.Timeout)
	defer cancel()
	id, err := members.Init(ctx, c.Data, c.Operator)
	if err != nil {
		return err
	}
	a.Print(struct {
		Cluster task.ClusterID `json:"cluster"`
		URL     string         `json:"url"`
	}{id.Cluster, id.URL})
	a.Say("Cluster %s is initialized. The other coordinators join it automatically.", id.Cluster)
	a.Say("Its address: %s", id.URL)
	return nil
}
