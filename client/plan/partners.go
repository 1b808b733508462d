package plan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/task"
)

// Partners holds the owner's decisions about the partners of the clusters that the owner joined. The partners themselves
// come from those clusters' signed lists. The zero value serves none.
type Partners struct {
	On      bool
	Choices []PartnerChoice
}

// PartnerChoice is the owner's decision about one partner. A denial applies if either the address or the ID matches, so a
// partner cannot escape it by moving. A permission needs both to match.
type PartnerChoice struct {
	Address string
	ID      task.ClusterID // zero: any cluster at the address
	Denied  bool
	Allow   []string // projects, or EveryProject
	Deny    []string // projects, or EveryProject for all that Allow does not name
}

// EveryProject stands for all of a partner's projects, including future ones.
const EveryProject = "all"

const (
	maxChoices      = 256
	partnerDiskPart = 4 // all partners together get a quarter of the disk allowance
)

// Restricts reports whether the choice's denials apply to a partner.
func (c *PartnerChoice) Restricts(address string, id task.ClusterID) bool {
	return c.Address == address || !id.IsZero() && c.ID == id
}

// About merges the choices that apply to a partner. The caller owns the result.
func (p *Partners) About(address string, id task.ClusterID) PartnerChoice {
	merged := PartnerChoice{Address: address, ID: id}
	for _, c := range p.Choices {
		if c.Restricts(address, id) {
			merged.Denied, merged.Deny = merged.Denied || c.Denied, append(merged.Deny, c.Deny...)
		}
		if c.Address == address && (c.ID == id || c.ID.IsZero()) {
			merged.Allow = append(merged.Allow, c.Allow...)
		}
	}
	return merged
}

// Projects returns the partner's projects that may run. allAtHome says whether the owner allows every project of a
// lender. known lists the projects that the partner is known to have.
func (c *PartnerChoice) Projects(allAtHome bool, known []string) Projects {
	permitted := func(names []string) []string {
		names = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return task.CheckHandle(name) != nil || slices.Contains(c.Deny, name) })
		return names[:min(len(names), maxAllowed)]
	}
	all := allAtHome || slices.Contains(c.Allow, EveryProject)
	switch {
	case c.Denied:
		return Projects{}
	case !all || slices.Contains(c.Deny, EveryProject):
		return Projects{Allow: permitted(c.Allow)}
	case len(c.Deny) > 0:
		return Projects{AllowAll: true, Except: c.Deny, Allow: permitted(known)}
	}
	return Projects{AllowAll: true}
}

func (p *Partners) validate() error {
	if len(p.Choices) > maxChoices {
		return fmt.Errorf("the rules mention %d partners, but the limit is %d; remove some from partner_choices", len(p.Choices), maxChoices)
	}
	for _, c := range p.Choices {
		if c.Address == "" || strings.Contains(c.Address, "://") || strings.ContainsFunc(c.Address, func(r rune) bool { return r <= ' ' || r > '~' || r == '#' }) {
			return fmt.Errorf("invalid partner address %.80q; expected a host and port, such as other.example:7710", c.Address)
		}
		for _, name := range slices.Concat(c.Allow, c.Deny) {
			err := task.CheckHandle(name)
			if err != nil && name != EveryProject {
				return fmt.Errorf("partner %s: %w", c.Address, err)
			}
		}
	}
	return nil
}

// OfPartner returns the rules for one of count partners. Partners do not use the owner's download cache, and leave the
// second half of a daily transfer limit to the owner's own clusters.
func (r Rules) OfPartner(projects Projects, count int) Rules {
	r.Disk = max(r.Room()/partnerDiskPart/uint64(max(count, 1)), 1)
	r.Clusters, r.First, r.Left, r.Partners = nil, 0, false, Partners{}
	r.Projects, r.Lent, r.Cache = projects, true, ""
	r.When.Volume -= r.When.Volume / 2
	return r
}
