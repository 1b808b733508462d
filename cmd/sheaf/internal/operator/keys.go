package operator

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/sheafgrid/sheaf/cmd/sheaf/cli/operate"
	"github.com/sheafgrid/sheaf/coordinator/members"
	"github.com/sheafgrid/sheaf/internal/integrity/identity"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

type keysCommand struct {
	List    keysListCommand    `cmd:"" default:"withargs" help:"List the operators and their roles."`
	New     keysNewCommand     `cmd:"" help:"Generate a key for yourself, and print the command that an admin runs to add the key."`
	Add     keysAddCommand     `cmd:"" help:"Give a key a role."`
	Remove  keysRemoveCommand  `cmd:"" help:"Revoke a key's role."`
	Replace keysReplaceCommand `cmd:"" help:"Replace a lost key, on a coordinator's own machine."`
}

type keysListCommand struct{ operate.Flags }

func (c *keysListCommand) Run(a *app) error {
	s, err := c.Observer(a)
	if err != nil {
		return err
	}
	all, err := s.Operators(a.Context)
	if err != nil {
		return err
	}
	var rows [][]string
	for _, o := range all {
		a.Print(o)
		row := []string{terminal.Printable(o.Name), o.Role.String(), o.Key.String(), ""}
		if o.Referee {
			row[1] += ", referee"
		}
		if s.Key != nil && o.Key == protocol.PublicKey(s.Key) {
			row[3] = "(you)"
		}
		rows = append(rows, row)
	}
	a.Table([]string{"NAME", "ROLE", "KEY", ""}, rows)
	return nil
}

type keysNewCommand struct {
	File string `arg:"" help:"Where to keep the key." type:"path"`
}

func (c *keysNewCommand) Run(a *app) error {
	private, created, err := identity.LoadOrCreate(c.File, identity.Account, rand.Reader)
	if err != nil {
		return err
	}
	key := protocol.PublicKey(private)
	a.Print(struct {
		Existed bool     `json:"existed"`
		File    string   `json:"file"`
		Key     task.Key `json:"key"`
	}{!created, c.File, key})
	if created {
		a.Say("Created a key in %s. Keep a copy, and keep it secret.", c.File)
	} else {
		a.Say("A key already exists in %s.", c.File)
	}
	a.Say("An admin can give it a role with:")
	a.Say("")
	a.Say("    sheaf operator keys add %s --name NAME --role ROLE", key)
	return nil
}

type keysAddCommand struct {
	Key  task.Key      `arg:"" help:"The public key, as printed by sheaf operator keys new."`
	Role protocol.Role `help:"The role: admin, moderator or read-only." required:"" placeholder:"ROLE"`
	Name string        `help:"Name of the key's owner. The name is public." placeholder:"NAME"`

	Referee bool `help:"Also make the key a referee for every job, for: sheaf client --referee-for all."`
	operate.Flags
}

func (c *keysAddCommand) Run(a *app) error {
	if c.Role == protocol.RoleNone {
		return terminal.Usagef("--role: expected admin, moderator or read-only; to revoke a role, use sheaf operator keys remove")
	}
	s, err := c.Operator(a)
	if err != nil {
		return err
	}
	done, err := s.Call(a.Context, protocol.PurposeSetOperator, protocol.Operator{Key: c.Key, Name: c.Name, Role: c.Role, Referee: c.Referee})
	if err != nil {
		return err
	}
	o, err := s.FindOperator(a.Context, c.Key.String())
	if err != nil {
		return err
	}
	a.Print(struct {
		Existed bool `json:"existed"`
		protocol.Operator
	}{done.Existed, o})
	a.Say("%s's key has the role %s %s.", o.Name, o.Role, operate.AlreadyOrNow(done))
	if o.Referee {
		a.Say("It is a referee for every job. Start it with: sheaf client --join URL --referee-for all --account FILE")
	}
	return nil
}

type keysRemoveCommand struct {
	Operator string `arg:"" help:"The operator's name or key."`
	operate.Flags
}

func (c *keysRemoveCommand) Run(a *app, s *session) error {
	o, err := s.FindOperator(a.Context, c.Operator)
	if err != nil {
		return err
	}
	if _, err := s.Call(a.Context, protocol.PurposeSetOperator, protocol.Operator{Key: o.Key}); err != nil {
		return err
	}
	a.Print(struct {
		HadRole protocol.Role `json:"had_role"`
		Key     task.Key      `json:"key"`
		Name    string        `json:"name"`
	}{o.Role, o.Key, o.Name})
	a.Say("%s's key no longer has a role. This is recorded in the public log.", o.Name)
	if o.Role == protocol.RoleAdmin {
		a.Say("Join tokens created with this key stay valid until they expire; check for unexpected nodes with: sheaf operator members")
	}
	return nil
}

type keysReplaceCommand struct {
	Lost string `arg:"" help:"The lost key's name or public key, as listed by sheaf operator keys."`
	Data string `help:"Data directory of a coordinator on this machine." required:"" type:"path" placeholder:"DIR"`
	operate.Flags
}

func (c *keysReplaceCommand) Run(a *app) error {
	node, err := members.ReadIdentity(c.Data)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s is not a coordinator's data directory; specify a cluster member's directory with --data", c.Data)
	}
	if err != nil {
		return err
	}
	nodeKey, err := members.NodeKey(c.Data)
	if err != nil {
		return err
	}
	if len(c.Server) == 0 {
		c.Server = []string{node.URL}
	}
	s, err := c.Observer(a)
	if err != nil {
		return err
	}
	cluster, err := s.Remote.Cluster(a.Context)
	if err != nil {
		return err
	}
	if cluster.Cluster != node.Cluster {
		return fmt.Errorf("%s belongs to cluster %s, but %s belongs to cluster %s; specify the correct cluster with --server", c.Data, node.Cluster, s.Servers(), cluster.Cluster)
	}
	request := protocol.ReplaceOperator{At: cluster.Time}
	if cluster.MembersOnly || cluster.Unconfirmed { // strangers cannot list the operators
		request.Name = strings.TrimSpace(c.Lost)
	} else {
		lost, err := s.FindOperator(a.Context, c.Lost)
		if err != nil {
			return err
		}
		request.Lost = lost.Key
	}
	if _, err := s.EnsureKey(); err != nil {
		return err
	}
	key := protocol.PublicKey(s.Key)
	if err := request.Sign(rand.Reader, nodeKey, node.Cluster, key); err != nil {
		return err
	}
	done, err := s.Call(a.Context, protocol.PurposeReplaceOperator, request)
	if err != nil {
		return err
	}
	o, err := s.FindOperator(a.Context, key.String())
	if err != nil {
		return err
	}
	a.Print(struct {
		Existed bool          `json:"existed"`
		File    string        `json:"file"`
		Key     task.Key      `json:"key"`
		Lost    task.Key      `json:"lost,omitzero"`
		Name    string        `json:"name"`
		Role    protocol.Role `json:"role"`
	}{done.Existed, c.Account, key, request.Lost, o.Name, o.Role})
	if done.Existed {
		a.Say("The key in %s already belongs to %s.", c.Account, o.Name)
		return nil
	}
	a.Say("The new key for %s, with the role %s, is in %s. Keep a copy, and keep it secret.", o.Name, o.Role, c.Account)
	a.Say("The old key no longer has a role. This is recorded in the public log.")
	return nil
}
