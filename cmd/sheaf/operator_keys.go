package main

import (
	crand "crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/coordinator/members"
	"github.com/sheafgrid/sheaf/internal/identity"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/account"
	"github.com/sheafgrid/sheaf/task"
)

type operatorKeysCommand struct {
	List    operatorKeysListCommand    `cmd:"" default:"withargs" help:"List the operators and their roles."`
	New     operatorKeysNewCommand     `cmd:"" help:"Make a key for yourself, and print what an admin needs to add it."`
	Add     operatorKeysAddCommand     `cmd:"" help:"Give a key a role."`
	Remove  operatorKeysRemoveCommand  `cmd:"" help:"Take a key's role back."`
	Replace operatorKeysReplaceCommand `cmd:"" help:"Replace a lost key, on a coordinator's own machine."`
}

// upgraded refuses a cluster with coordinators of the first release. They know neither roles nor bans, and would answer
// as if they were no coordinators.
func (s *session) upgraded(a *app) error {
	v, err := s.Remote.Cluster(a.Context)
	if err == nil && v.NewestMeter == 0 { // unlike the cluster's version, it is right from a new cluster's first moment
		return errors.New("some coordinators of this cluster are too old for this command; upgrade all of them first")
	}
	return err
}

// operate is Call in a cluster that is upgraded.
func (s *session) operate(a *app, purpose protocol.Purpose, payload any) (*protocol.Done, error) {
	if err := s.upgraded(a); err != nil {
		return nil, err
	}
	return s.Call(a.Context, purpose, payload)
}

// getUpgraded is get in a cluster that is upgraded.
func getUpgraded[T any](a *app, s *session, path string) (v T, err error) {
	if err := s.upgraded(a); err != nil {
		return v, err
	}
	return get[T](a.Context, s, path)
}

// operatorNamed finds an operator by name or by key.
func (s *session) operatorNamed(a *app, name string) (protocol.Operator, error) {
	all, err := getUpgraded[[]protocol.Operator](a, s, protocol.PathOperators)
	if err != nil {
		return protocol.Operator{}, err
	}
	name = strings.TrimSpace(name) // see shieldKeys
	i := slices.IndexFunc(all, func(o protocol.Operator) bool { return o.Key.String() == name || o.Name == name })
	if i < 0 {
		return protocol.Operator{}, terminal.Usagef("no operator has the name or the key %q; sheaf operator keys lists them", name)
	}
	return all[i], nil
}

type operatorKeysListCommand struct{ serverFlags }

func (c *operatorKeysListCommand) Run(a *app) error {
	s, err := c.reader(a)
	if err != nil {
		return err
	}
	all, err := getUpgraded[[]protocol.Operator](a, s, protocol.PathOperators)
	if err != nil {
		return err
	}
	var rows [][]string
	for _, o := range all {
		a.Print(o)
		row := []string{terminal.Printable(o.Name), o.Role.String(), o.Key.String(), ""}
		if s.Key != nil && o.Key == protocol.PublicKey(s.Key) {
			row[3] = "(you)"
		}
		rows = append(rows, row)
	}
	a.Table([]string{"NAME", "ROLE", "KEY", ""}, rows)
	return nil
}

type operatorKeysNewCommand struct {
	File string `arg:"" help:"Where to keep the key." type:"path"`
}

func (c *operatorKeysNewCommand) Run(a *app) error {
	private, created, err := identity.LoadOrCreate(c.File, identity.Account, crand.Reader)
	if err != nil {
		return err
	}
	key := protocol.PublicKey(private)
	a.Print(map[string]any{"key": key, "file": c.File, "existed": !created})
	if created {
		a.Say("Created a key in %s. Keep a copy, and keep it secret.", c.File)
	} else {
		a.Say("There is a key in %s already.", c.File)
	}
	a.Say("An admin gives it a role with:")
	a.Say("")
	a.Say("    sheaf operator keys add %s --name NAME --role ROLE", key)
	return nil
}

type operatorKeysAddCommand struct {
	Key  task.Key      `arg:"" help:"The public key, as sheaf operator keys new prints it."`
	Role protocol.Role `help:"The role: admin, moderator or read-only." required:"" placeholder:"ROLE"`
	Name string        `help:"Whose key it is. Anybody can read the name." placeholder:"NAME"`
	serverFlags
}

func (c *operatorKeysAddCommand) Run(a *app) error {
	if c.Role == protocol.RoleNone {
		return terminal.Usagef("--role: want admin, moderator or read-only; sheaf operator keys remove takes a role back")
	}
	s, err := c.operator(a)
	if err != nil {
		return err
	}
	done, err := s.operate(a, protocol.PurposeSetOperator, protocol.Operator{Key: c.Key, Name: c.Name, Role: c.Role})
	if err != nil {
		return err
	}
	o, err := s.operatorNamed(a, c.Key.String())
	if err != nil {
		return err
	}
	a.Print(map[string]any{"key": o.Key, "name": o.Name, "role": o.Role, "existed": done.Existed})
	a.Say("The key of %s has the role %s %s.", o.Name, o.Role, map[bool]string{true: "already", false: "now"}[done.Existed])
	return nil
}

type operatorKeysRemoveCommand struct {
	Operator string `arg:"" help:"The operator's name or key."`
	serverFlags
}

func (c *operatorKeysRemoveCommand) Run(a *app) error {
	s, err := c.operator(a)
	if err != nil {
		return err
	}
	o, err := s.operatorNamed(a, c.Operator)
	if err != nil {
		return err
	}
	if _, err := s.operate(a, protocol.PurposeSetOperator, protocol.Operator{Key: o.Key}); err != nil {
		return err
	}
	a.Print(map[string]any{"key": o.Key, "name": o.Name, "had_role": o.Role})
	a.Say("The key of %s has no role any more. The public log says so.", o.Name)
	if o.Role == protocol.RoleAdmin {
		a.Say("Join tokens that it made stay valid until they expire: watch sheaf operator members.")
	}
	return nil
}

type operatorKeysReplaceCommand struct {
	Lost string `arg:"" help:"The name or the public key of the lost key, as sheaf operator keys lists it."`
	Data string `help:"Data folder of a coordinator on this machine." required:"" type:"path" placeholder:"DIR"`
	serverFlags
}

func (c *operatorKeysReplaceCommand) Run(a *app) error {
	node, err := members.ReadIdentity(c.Data)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s is no data folder of a coordinator; name that of a member with --data", c.Data)
	} else if err != nil {
		return err
	}
	nodeKey, err := members.NodeKey(c.Data)
	if err != nil {
		return err
	}
	if len(c.Server) == 0 {
		c.Server = []string{node.URL}
	}
	s, err := c.reader(a)
	if err != nil {
		return err
	}
	lost, err := s.operatorNamed(a, c.Lost)
	if err != nil {
		return err
	}
	cluster, err := s.Remote.Cluster(a.Context)
	if err != nil {
		return err
	}
	if cluster.Cluster != node.Cluster {
		return fmt.Errorf("%s belongs to cluster %s, and %s to cluster %s; name the right one with --server", c.Data, node.Cluster, s.servers, cluster.Cluster)
	}
	private, _, err := identity.LoadOrCreate(c.Account, identity.Account, crand.Reader)
	if err != nil {
		return err
	}
	s.Account = account.New(s.Remote, private)
	key, request := protocol.PublicKey(private), protocol.ReplaceOperator{Lost: lost.Key, At: cluster.Time}
	if err := request.Sign(crand.Reader, nodeKey, node.Cluster, key); err != nil {
		return err
	}
	done, err := s.operate(a, protocol.PurposeReplaceOperator, request)
	if err != nil {
		return err
	}
	a.Print(map[string]any{"key": key, "name": lost.Name, "role": lost.Role, "lost": lost.Key, "file": c.Account, "existed": done.Existed})
	if done.Existed {
		a.Say("The key in %s is that of %s already.", c.Account, lost.Name)
		return nil
	}
	a.Say("The key of %s, with the role %s, is in %s now. Keep a copy, and keep it secret.", lost.Name, lost.Role, c.Account)
	a.Say("The old key has no role any more. The public log says so.")
	return nil
}

// roleText is an entry of the public log in words.
func roleText(o *protocol.AnnouncedOperator) string {
	text := fmt.Sprintf("key %s (%s) has the role %s", o.Key, identity.Name(o.Key), o.Role)
	if o.Role == protocol.RoleNone {
		text = fmt.Sprintf("key %s (%s) has no role any more", o.Key, identity.Name(o.Key))
	}
	switch {
	case o.Node != "":
		return fmt.Sprintf("%s: a key was replaced on the machine of coordinator %s", text, o.Node)
	case o.By.IsZero():
		return text + ": it made the cluster"
	}
	return fmt.Sprintf("%s, as %s decided", text, identity.Name(o.By))
}
