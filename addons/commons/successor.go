package commons

import (
	"errors"
	"fmt"

	"github.com/sheafgrid/sheaf/addons/commons/agreements"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli/operate"
	"github.com/sheafgrid/sheaf/coordinator/admin"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/integrity/publiclog"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
)

// SuccessorCommand is sheaf operator successor.
type SuccessorCommand struct {
	URL      string `arg:"" optional:"" help:"The address of the successor, or this cluster's new address. If omitted, shows the current notice."`
	Message  string `help:"One line for volunteers and publishers, such as the closing date." placeholder:"TEXT"`
	Out      string `help:"Also save the signed notice to this file, so that you can publish it once the cluster is gone." type:"path" placeholder:"FILE"`
	NewKey   bool   `help:"Confirm that the successor is this cluster, restored from a backup and so with a new key."`
	Withdraw bool   `help:"Withdraw the notice."`
	operate.Flags
}

func (c *SuccessorCommand) Run(a *app) error {
	switch err := protocol.CheckLine("--message", c.Message, protocol.MaxClosingMessage); {
	case err != nil:
		return terminal.Usagef("%w", err)
	case c.Withdraw && c.URL+c.Message+c.Out != "":
		return terminal.Usagef("--withdraw cannot be combined with an address, --message or --out")
	case c.URL == "" && c.Message != "":
		return terminal.Usagef("--message needs the successor's address: sheaf operator successor URL --message TEXT")
	}
	connect := c.Observer
	if c.URL != "" || c.Withdraw {
		connect = c.Operator
	}
	s, err := connect(a)
	if err != nil {
		return err
	}
	own, err := s.Partners(a.Context)
	if err != nil {
		return err
	}
	closing := own.Closing
	switch {
	case c.Withdraw:
		closing = nil
		_, err = s.Call(a.Context, protocol.PurposeSetClosing, protocol.SetClosing{})
	case c.URL != "":
		closing, err = c.announce(a, s, own.Cluster)
	}
	if err == nil && c.Out != "" {
		err = c.save(a, s)
	}
	if err != nil {
		return err
	}
	c.show(a, closing, own.Cluster)
	return nil
}

func (c *SuccessorCommand) announce(a *app, s *admin.Client, own protocol.ClusterRef) (*protocol.Closing, error) {
	next, err := agreements.Successor(a.Context, s.Account, own, c.URL)
	if err != nil {
		return nil, err
	}
	if ref := next.Cluster; ref.ID == own.ID && ref.Key != own.Key && !c.NewKey {
		return nil, fmt.Errorf("%s claims to be this cluster, but has another key, %s. Your volunteers and publishers would trust it as they trust you. If you restored it from your own backup, add --new-key", c.URL, ref.Key)
	}
	closing := &protocol.Closing{Successor: next.Cluster, Message: c.Message}
	_, err = s.Call(a.Context, protocol.PurposeSetClosing, protocol.SetClosing{Closing: closing})
	if err == nil {
		warnAll(a, next.Warnings)
	}
	return closing, err
}

// save writes the signed partner list, which is the notice.
func (c *SuccessorCommand) save(a *app, s *admin.Client) error {
	signed, err := s.Account.Read(a.Context, protocol.PathSignedPartners, protocol.MaxPartnerList)
	if err != nil {
		return err
	}
	list, err := publiclog.OpenPartners(signed)
	if err != nil {
		return err
	}
	if list.Closing == nil {
		return errors.New("there is no notice to save; name a successor with: sheaf operator successor URL")
	}
	err = fsutil.Save(c.Out, signed, 0o644)
	if err != nil {
		return fmt.Errorf("the notice is published, but could not be saved: %w", err)
	}
	return nil
}

func (c *SuccessorCommand) show(a *app, closing *protocol.Closing, own protocol.ClusterRef) {
	a.Print(struct {
		Closing *protocol.Closing `json:"closing"`
		File    string            `json:"file,omitempty"`
	}{closing, c.Out})
	switch {
	case closing == nil:
		a.Say("This cluster has no closing notice.")
		return
	case closing.Successor.ID == own.ID:
		a.Say("This cluster has announced that it is moving.")
	default:
		a.Say("This cluster has announced that it is closing. Its successor is %s.", closing.Successor.Label())
	}
	showRef(a, closing.Successor)
	if closing.Message != "" {
		a.Say("  message  %s", closing.Message)
	}
	if c.Out != "" {
		a.Say("The signed notice is in %s.", c.Out)
	}
	a.Say("Volunteers are asked whether to follow, so keep this cluster running until they have connected.")
	a.Say("To withdraw the notice, run: sheaf operator successor --withdraw")
}
