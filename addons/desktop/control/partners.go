package control

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// PartnerTerms summarizes what the owner accepts by turning partners on.
const PartnerTerms = "Partners get this machine's idle time, and any share that your cluster has agreed to. They run only WebAssembly, within your limits, and you can deny any partner or project."

// Partner is a cluster to which one of the owner's clusters lends its volunteers.
type Partner struct {
	Name    string         `json:"partner"`         // its address; its projects are named PROJECT@ADDRESS
	Title   string         `json:"title,omitempty"` // its name in the lender's list, or else in its profile
	ID      task.ClusterID `json:"id"`
	Site    string         `json:"site,omitempty"` // the address of its public pages, once it has been verified
	Lenders []Lender       `json:"lenders"`
	Denied  bool           `json:"denied"`
	Offline bool           `json:"offline,omitempty"` // it is being served, but does not answer
	State   PartnerState   `json:"state"`
	Text    string         `json:"text"`    // what the client is doing for it, or why it is doing nothing
	Runs    int            `json:"runs"`    // tasks
	Seconds float64        `json:"seconds"` // of CPU time in the last seven days, as measured by this machine

	Unapproved bool `json:"unapproved,omitempty"` // none of its projects are allowed, or none of those that have work

	Totals *protocol.Totals `json:"totals,omitempty"` // as claimed by the partner; never added to other totals
}

// Lender is one of the owner's clusters that has an agreement with a partner.
type Lender struct {
	Name  string         `json:"cluster"`
	ID    task.ClusterID `json:"id"`
	Share int            `json:"share_percent"` // of the lender's part of this machine; 0: idle time only
}

// PartnerState says whether the client serves a partner.
type PartnerState string

// The states of a partner.
const (
	PartnerOff      PartnerState = "off"      // the owner has not turned partners on
	PartnerDenied   PartnerState = "denied"   // by the owner
	PartnerJoined   PartnerState = "joined"   // the owner has joined a cluster with its ID
	PartnerRefused  PartnerState = "refused"  // it failed a check, or exceeds a limit
	PartnerChecking PartnerState = "checking" // it will be served once it has shown the right key
	PartnerServing  PartnerState = "serving"
	PartnerEnding   PartnerState = "ending" // the client is finishing its running tasks, and delivering results
)

// SharesText describes the partner's agreements, as in "20% from Alpine Hub".
func (p Partner) SharesText() string {
	var parts []string
	for _, l := range p.Lenders {
		share := "idle time"
		if l.Share > 0 {
			share = fmt.Sprintf("%d%%", l.Share)
		}
		parts = append(parts, share+" from "+l.Name)
	}
	return strings.Join(parts, ", ")
}

// PartnerAddress returns a URL without its scheme and fingerprint, which is how owners name partners.
func PartnerAddress(url string) string {
	url, _, _ = strings.Cut(strings.ToLower(url), "#")
	address, encrypted := strings.CutPrefix(url, "https://")
	if !encrypted {
		address = strings.TrimPrefix(url, "http://")
	}
	return strings.TrimRight(address, "/")
}

// Label shows a cluster's address beside its name, which any cluster could claim.
func Label(name, url string) string {
	if name == "" {
		return PartnerAddress(url)
	}
	return fmt.Sprintf("%s (%s)", name, PartnerAddress(url))
}

// Label returns the partner's title and address.
func (p Partner) Label() string { return Label(p.Title, p.Name) }

// hasTitle reports whether text is the partner's title. A partner chooses its own title, so one that could be taken for
// another cluster's address does not count.
func (p Partner) hasTitle(text string) bool {
	likeAddress := text == First || strings.ContainsAny(text, ".:") && !strings.Contains(text, " ")
	return text != "" && !likeAddress && strings.EqualFold(p.Title, text)
}

// findPartner looks a partner up by its address, or else by its title or a prefix of its ID. It also finds former
// partners that the rules still mention.
func (c *Change) findPartner(r *plan.Rules, text string) (Partner, error) {
	all := slices.Clone(c.KnownPartners)
	for _, choice := range r.Partners.Choices {
		if !slices.ContainsFunc(c.KnownPartners, func(p Partner) bool { return choice.Restricts(p.Name, p.ID) }) {
			all = append(all, Partner{Name: choice.Address, ID: choice.ID})
		}
	}
	var found []Partner
	for _, p := range all {
		if p.Name == PartnerAddress(text) {
			return p, nil
		}
		if p.hasTitle(text) || len(text) >= 4 && strings.HasPrefix(p.ID.String(), text) {
			found = append(found, p)
		}
	}
	switch len(found) {
	case 0:
		return Partner{}, fmt.Errorf("there is no partner named %.80q; to list the partners, run: sheaf client partners", text)
	case 1:
		return found[0], nil
	}
	return Partner{}, fmt.Errorf("%q matches several partners; use an address, such as %s or %s", text, found[0].Name, found[1].Name)
}

// partnerOf splits PROJECT@PARTNER. A cluster that the owner joined takes precedence over a partner of the same name.
func (c *Change) partnerOf(r *plan.Rules, said string) (project string, p Partner, found bool) {
	project, name, _ := strings.Cut(Qualify(r, said), "@")
	p, err := c.findPartner(r, name)
	return project, p, err == nil && find(r, name) < 0 && p.State != PartnerJoined
}

// applyPartners applies the part of the change that concerns partners, and returns the rest.
func (c *Change) applyPartners(r *plan.Rules) (*Change, error) {
	if c.Partners != nil {
		r.Partners.On = *c.Partners
	}
	for i, name := range slices.Concat(c.AllowPartners, c.DenyPartners) {
		p, err := c.findPartner(r, name)
		if err != nil {
			return nil, err
		}
		denied := i >= len(c.AllowPartners)
		if denied && p.State == PartnerJoined {
			return nil, fmt.Errorf("you joined %s yourself, so denying it as a partner would not stop its tasks. To leave it: sheaf client leave %s", p.Name, p.ID)
		}
		choose(r, p, func(choice *plan.PartnerChoice) { choice.Denied = denied })
	}
	for _, said := range slices.AppendSeq(slices.Concat(c.AllowNative, c.DenyNative), maps.Keys(c.Weights)) {
		if _, p, found := c.partnerOf(r, said); found {
			return nil, fmt.Errorf("%s is a partner, so its projects cannot run native programs or have weights. For those, join it yourself: sheaf client join URL", p.Name)
		}
	}
	rest := *c
	rest.Allow, rest.Deny = c.chooseProjects(r, c.Allow, allowAtPartner), c.chooseProjects(r, c.Deny, denyAtPartner)
	if slices.Contains(c.Deny, All) {
		r.Partners.Choices = slices.Clone(r.Partners.Choices)
		for i := range r.Partners.Choices {
			r.Partners.Choices[i].Allow = nil
		}
	}
	return &rest, nil
}

// chooseProjects calls edit for the projects that belong to partners, and returns the other projects.
func (c *Change) chooseProjects(r *plan.Rules, projects []string, edit func(*plan.PartnerChoice, string)) (others []string) {
	for _, said := range projects {
		if project, p, found := c.partnerOf(r, said); found {
			choose(r, p, func(choice *plan.PartnerChoice) { edit(choice, project) })
		} else {
			others = append(others, said)
		}
	}
	return others
}

// choose replaces the choices about a partner with a single, edited one.
func choose(r *plan.Rules, p Partner, edit func(*plan.PartnerChoice)) {
	choice := r.Partners.About(p.Name, p.ID)
	edit(&choice)
	applies := func(c plan.PartnerChoice) bool { return c.Restricts(p.Name, p.ID) }
	at := slices.IndexFunc(r.Partners.Choices, applies)
	choices := slices.DeleteFunc(slices.Clone(r.Partners.Choices), applies)
	if at < 0 {
		at = len(choices)
	}
	if choice.Denied || len(choice.Allow)+len(choice.Deny) > 0 {
		choices = slices.Insert(choices, at, choice)
	}
	r.Partners.Choices = choices
}

func allowAtPartner(c *plan.PartnerChoice, project string) { move(project, &c.Deny, &c.Allow) }
func denyAtPartner(c *plan.PartnerChoice, project string)  { move(project, &c.Allow, &c.Deny) }

// move transfers a project from one list to the other. All replaces the contents of both.
func move(project string, from, to *[]string) {
	replaced := func(other string) bool { return other == project || project == All }
	*from, *to = slices.DeleteFunc(*from, replaced), append(slices.DeleteFunc(*to, replaced), project)
}

// Projects returns those of the projects that belong to the partner.
func (p Partner) Projects(all []Project) []Project {
	return slices.DeleteFunc(slices.Clone(all), func(v Project) bool { return !v.Partner || !strings.HasSuffix(v.Name, "@"+p.Name) })
}
