package commons

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/sheafgrid/sheaf/addons/commons/agreements"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli/operate"
	"github.com/sheafgrid/sheaf/coordinator/admin"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/account"
)

// PartnersCommand is sheaf operator partners.
type PartnersCommand struct {
	List   partnersListCommand   `cmd:"" default:"withargs" help:"List the partners, and check that they respond."`
	Add    partnersAddCommand    `cmd:"" help:"Lend this cluster's volunteers to another cluster, or change its share."`
	Remove partnersRemoveCommand `cmd:"" help:"Stop lending to a partner."`
}

type partnersListCommand struct{ operate.Flags }

func (c *partnersListCommand) Run(a *app) error {
	s, err := c.Observer(a)
	if err != nil {
		return err
	}
	list, err := s.Partners(a.Context)
	if err != nil {
		return err
	}
	if len(list.Partners) == 0 {
		a.Say("This cluster has no partners. To lend its volunteers to another cluster, run: sheaf operator partners add URL")
		return nil
	}
	all := agreements.CheckPartners(a.Context, s.Account, list.Partners)
	if a.Context.Err() != nil {
		return a.Context.Err()
	}
	var rows [][]string
	for _, p := range all {
		a.Print(p)
		rows = append(rows, []string{p.Cluster.Label(), p.Terms(), string(p.State), account.BaseURL(p.Cluster.URLs[0])})
	}
	a.Table([]string{"PARTNER", "GETS", "STATE", "ADDRESS"}, rows)
	for _, p := range all {
		if p.State != agreements.PartnerOK {
			a.Say("\n%s: %s", p.Cluster.Label(), partnerAdvice(p))
		}
	}
	return nil
}

// partnerAdvice explains a state other than PartnerOK.
func partnerAdvice(p agreements.PartnerStatus) string {
	add := func(ref protocol.ClusterRef) string {
		return fmt.Sprintf("\n    sheaf operator partners add %s --share %d", terminal.ShellWord(ref.URLs[0]), p.Share)
	}
	switch p.State {
	case agreements.PartnerKeyChanged:
		return "its key has changed, so volunteers refuse it. A restore from a backup has that effect. If its operator confirms the change and the address, run:" + add(p.Cluster) + " --new-key"
	case agreements.PartnerClosing:
		return "it has named a successor. To lend to the successor instead, remove this partner and run:" + add(p.Closing.Successor)
	case agreements.PartnerRenamed:
		return fmt.Sprintf("it is now called %q. To show that name to volunteers and on the website, run:", p.NewName) + add(p.Cluster)
	case agreements.PartnerMoved:
		return "its coordinators have changed. To update the list, run this with any of its current addresses:" + add(p.Cluster)
	}
	return terminal.Printable(p.Problem)
}

type partnersAddCommand struct {
	URL    string  `arg:"" help:"The advertised address of any coordinator of the other cluster."`
	Share  *string `help:"The percentage of volunteers' time that it gets even while there is work here. With 0%, it gets only idle time. Default: its current share, or 0% for a new partner." placeholder:"N%"`
	NewKey bool    `help:"Accept that an existing partner's key has changed."`
	operate.Flags
}

// agreement is what sheaf operator partners add and remove print with --json.
type agreement struct {
	protocol.Partner
	Changed  bool     `json:"changed"`
	Warnings []string `json:"warnings,omitempty"`
}

func (c *partnersAddCommand) Run(a *app) error {
	given := *cmp.Or(c.Share, new("0"))
	share, err := strconv.ParseUint(strings.TrimSpace(strings.TrimSuffix(given, "%")), 10, 8)
	if err != nil || share > protocol.MaxLentPercent {
		return terminal.Usagef("--share %q: expected a whole percentage from 0%% to %d%%", given, protocol.MaxLentPercent)
	}
	s, own, err := partnerList(a, &c.Flags)
	if err != nil {
		return err
	}
	other, err := agreements.Identify(a.Context, s.Account, c.URL)
	if err != nil {
		return err
	}
	p := protocol.Partner{Cluster: other.Cluster, Share: uint8(share)}
	request, former := protocol.ChangePartners{Add: &p}, agreements.Former(own.Partners, p.Cluster, c.URL)
	if former != nil && c.Share == nil {
		p.Share = former.Share
	}
	if former != nil && former.Cluster.Key != p.Cluster.Key {
		if !c.NewKey {
			return fmt.Errorf("partner %s had the key %s, but %s has the key %s. Either it was restored from a backup, or this is a different cluster. If its operator confirms the new key, add --new-key",
				former.Cluster.Label(), former.Cluster.Key, account.BaseURL(c.URL), p.Cluster.Key)
		}
		request.Remove = former.Cluster.ID
	}
	done, err := s.Call(a.Context, protocol.PurposeChangePartners, request)
	if err != nil {
		return err
	}
	a.Print(agreement{p, !done.Existed, other.Warnings})
	before := ""
	if former != nil && former.Share != p.Share {
		before = ", instead of " + former.Terms()
	}
	a.Say("%s %s gets %s from this cluster's volunteers%s.", p.Cluster.Label(), operate.AlreadyOrNow(done), p.Terms(), before)
	showRef(a, p.Cluster)
	a.Say("The agreement is in the public log. Volunteers take part once they run: sheaf client partners on")
	warnAll(a, other.Warnings)
	return nil
}

type partnersRemoveCommand struct {
	Partner string `arg:"" help:"The partner's name, address or cluster ID."`
	operate.Flags
}

func (c *partnersRemoveCommand) Run(a *app) error {
	s, own, err := partnerList(a, &c.Flags)
	if err != nil {
		return err
	}
	p, err := agreements.FindPartner(own.Partners, c.Partner)
	if err != nil {
		return err
	}
	done, err := s.Call(a.Context, protocol.PurposeChangePartners, protocol.ChangePartners{Remove: p.Cluster.ID})
	if err != nil {
		return err
	}
	a.Print(agreement{Partner: p, Changed: !done.Existed})
	a.Say("%s is no longer a partner. Lent volunteers will deliver their results there, and take no more of its tasks.", p.Cluster.Label())
	return nil
}

// partnerList connects with an operator key, and reads the cluster's own partner list.
func partnerList(a *app, f *operate.Flags) (*admin.Client, *protocol.PartnerList, error) {
	s, err := f.Operator(a)
	if err != nil {
		return nil, nil, err
	}
	list, err := s.Partners(a.Context)
	return s, list, err
}

func showRef(a *app, ref protocol.ClusterRef) {
	for _, url := range ref.URLs {
		a.Say("  address  %s", url)
	}
	a.Say("  key      %s", ref.Key)
}

func warnAll(a *app, warnings []string) {
	for _, warning := range warnings {
		a.Warn("%s", terminal.Printable(warning))
	}
}

// showPartnerships prints the policy's section about other clusters, as comments of the policy file.
func showPartnerships(a *app, p *protocol.Partnerships) {
	if p == nil {
		return
	}
	if len(p.Partners) > 0 {
		a.Say("# Partners (change them with: sheaf operator partners):")
	}
	for _, partner := range p.Partners {
		a.Say("#   %s gets %s", terminal.Printable(partner.Cluster.Label()), partner.Terms())
	}
	if p.Closing != nil {
		a.Say("# Successor (change it with: sheaf operator successor): %s", terminal.Printable(p.Closing.Successor.Label()))
	}
}
