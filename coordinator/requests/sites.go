package requests

import (
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// setSite checks the site's name. Apply cannot, because printable characters and letter case depend on the Go release (R3).
func (c *checker) setSite(p *protocol.SetSite) (state.Command, error) {
	if err := protocol.CheckSiteName(p.Name); err != nil && p.Name != "" {
		return nil, Invalid(err)
	}
	taken := false
	c.Node.View(func(v *state.State) {
		taken = slices.ContainsFunc(v.Cluster().Sites, func(site task.AccountID) bool {
			return v.Account(site).Key != p.Account && strings.EqualFold(v.Account(site).Site, p.Name)
		})
	})
	if taken {
		return nil, protocol.Refuse(protocol.CodeConflict, "another trusted site is called %q; choose a different name", p.Name)
	}
	return &state.SetSite{Request: c.q, Account: p.Account, Name: p.Name}, c.raiseVersion()
}
