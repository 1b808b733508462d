package desktop

import (
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
)

type partnersCommand struct {
	Action string   `arg:"" optional:"" help:"on, off, deny or allow. Without an action, the partners are listed."`
	Names  []string `arg:"" optional:"" help:"With deny or allow: partners, by address or name, or their projects, as PROJECT@ADDRESS."`
	dataFlag
}

func (c *partnersCommand) Run(a *app) error {
	change, err := c.parse()
	if err != nil {
		return err
	}
	s, running, err := c.ask(a, change)
	if err != nil {
		return err
	}
	if a.JSON {
		a.Print(struct {
			On       bool              `json:"on"`
			Partners []control.Partner `json:"partners"`
		}{s.Rules.Partners, append([]control.Partner{}, s.Partners...)})
		return nil
	}
	switch c.Action {
	case "off":
		a.Say("Partners are off. Their running tasks will finish, and the others will be returned.")
	case "deny":
		a.Say("Now denied: %s. The client will return the affected tasks.", strings.Join(c.Names, ", "))
	case "allow":
		a.Say("Now allowed: %s.", strings.Join(c.Names, ", "))
		if !s.Rules.Partners {
			a.Say("%s", partnersOff)
		}
	default:
		c.list(a, s, running)
	}
	if !running && change != nil {
		a.Say("No client is running in %s. The change takes effect when the client starts.", c.Data)
	}
	return nil
}

const partnersOff = "Partners are off. To compute for them: sheaf client partners on"

// parse returns the requested change, or nil if the partners are only to be listed.
func (c *partnersCommand) parse() (*control.Change, error) {
	var partners, projects []string
	for _, name := range c.Names {
		if strings.Contains(name, "@") {
			projects = append(projects, name)
		} else {
			partners = append(partners, name)
		}
	}
	switch named := len(c.Names) > 0; {
	case (c.Action == "" || c.Action == "list") && !named:
		return nil, nil
	case (c.Action == "on" || c.Action == "off") && !named:
		return &control.Change{Partners: new(c.Action == "on")}, nil
	case c.Action == "deny" && named:
		return &control.Change{DenyPartners: partners, Deny: projects}, nil
	case c.Action == "allow" && named:
		return &control.Change{AllowPartners: partners, Allow: projects}, nil
	}
	return nil, terminal.Usagef("expected on, off, deny PARTNER or allow PARTNER; to list the partners, run: sheaf client partners")
}

func (c *partnersCommand) list(a *app, s control.Status, running bool) {
	if s.Rules.Partners {
		a.Say("Partners are on. %s", control.PartnerTerms)
	} else {
		a.Say("%s", partnersOff)
	}
	if c.Action == "on" && !s.Rules.All {
		a.Say("Where you allow only named projects, each partner project needs your approval too. To see them: sheaf client partners")
	}
	if len(s.Partners) == 0 {
		a.Say("Your clusters have not listed any partners so far.")
		return
	}
	var projects []control.Project
	if running && s.Rules.Partners && c.Action != "on" && !s.Offline {
		projects, _ = read(a, c.Data, control.AskProjects) // the list is useful without them
	}
	for _, p := range s.Partners {
		a.Say("")
		a.Say("%s", p.Label())
		a.Item("gets", "%s", p.SharesText())
		a.Item("status", "%s", p.Text)
		if p.Seconds > 0 {
			a.Item("computed", "%s in the last seven days", control.SecondsText(p.Seconds))
		}
		itemIfKnown(a, "credit", p.CreditText())
		var names []string
		for _, project := range p.Projects(projects) {
			if !project.Allowed {
				names = append(names, project.Short())
			}
		}
		itemIfKnown(a, "not allowed", quantity.List(names, maxRequests))
	}
}

// sayPartnerSummary prints the status line about partners, if there are any.
func sayPartnerSummary(a *app, s control.Status) {
	served := slices.DeleteFunc(slices.Clone(s.Partners), func(p control.Partner) bool { return p.State != control.PartnerServing })
	if s.Rules.Partners {
		a.Item("partners", "on; serving %d of %d. More: sheaf client partners", len(served), len(s.Partners))
	} else if len(s.Partners) > 0 {
		a.Item("partners", "off; %d listed. More: sheaf client partners", len(s.Partners))
	}
}
