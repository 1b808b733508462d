package rules

import (
	"fmt"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/text/yamlfile"
	"github.com/sheafgrid/sheaf/task"
)

func partners(in *yamlfile.Reader, k map[string]*yaml.Node, p *plan.Partners) {
	in.Flag("partners", k["partners"], &p.On)
	if k["partner_choices"] == nil {
		return
	}
	for i, n := range in.List("partner_choices", k["partner_choices"], "a list of partners, as written by `sheaf client partners deny`") {
		path := fmt.Sprintf("partner_choices[%d]", i)
		k, c := in.Keys(path, n, "address", "id", "denied", "allow", "deny"), plan.PartnerChoice{}
		if address := k["address"]; address != nil {
			c.Address = address.Value
		} else {
			in.Fail(n, "a partner is missing its address; to see the addresses, run: sheaf client partners")
		}
		if id := k["id"]; id != nil {
			var err error
			c.ID, err = task.ParseClusterID(id.Value)
			if err != nil {
				in.Fail(id, "%v", err)
			}
		}
		in.Flag(path+".denied", k["denied"], &c.Denied)
		c.Allow, _ = names(in, path+".allow", k["allow"], false)
		c.Deny, _ = names(in, path+".deny", k["deny"], false)
		p.Choices = append(p.Choices, c)
	}
}

// partnerEntries leaves out both keys until they are needed, because older clients reject them.
func partnerEntries(p *plan.Partners) []entry {
	on := entry{name: "partners", about: "also compute for your clusters' partners", example: "partners: yes"}
	if p.On {
		on.value = "yes"
	}
	choices := entry{name: "partner_choices", about: "what you have allowed and denied at partners", none: "[]"}
	for _, c := range p.Choices {
		name := fmt.Sprintf("address: %q", c.Address)
		if !c.ID.IsZero() {
			name += fmt.Sprintf(", id: %q", c.ID.String())
		}
		text := fmt.Sprintf("{%s, denied: %t, allow: [%s], deny: [%s]}", name, c.Denied, strings.Join(c.Allow, ", "), strings.Join(c.Deny, ", "))
		choices.value += "\n  - " + text
		choices.items = append(choices.items, item{name, text})
	}
	return []entry{on, choices}
}
