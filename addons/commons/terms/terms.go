// Package terms checks an operator's requests to change the terms on which a cluster is shared: its policy, the classes
// of its projects, its trusted sites, its partners and its successor. It runs on the leader, before a request is logged.
package terms

import (
	"context"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/coordinator/addon"
	"github.com/sheafgrid/sheaf/coordinator/requests"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Preparers returns the checks for those requests.
func Preparers(core addon.Core) requests.Preparers {
	c := &checker{core}
	return requests.Preparers{
		protocol.PurposeSetPolicy:      requests.Decoded(c.setPolicy),
		protocol.PurposeAdmit:          requests.Decoded(c.admit),
		protocol.PurposeSetSite:        requests.Decoded(c.setSite),
		protocol.PurposeChangePartners: requests.Decoded(c.changePartners),
		protocol.PurposeSetClosing:     requests.Decoded(c.setClosing),
	}
}

type checker struct{ addon.Core }

func (c *checker) setPolicy(_ context.Context, from requests.Sender, p *protocol.SetPolicy) (state.Command, error) {
	if err := p.Policy.Check(); err != nil && from.Admin { // Apply would not say what is wrong
		return nil, requests.Invalid(err)
	}
	return &state.SetPolicy{Request: from.Request, Policy: p.Policy}, nil
}

func (c *checker) admit(_ context.Context, from requests.Sender, p *protocol.Admit) (state.Command, error) {
	return &state.Admit{Request: from.Request, Project: p.Project, Class: p.Class}, requests.Invalid(task.CheckHandle(p.Project))
}

// setSite checks the site's name. Apply cannot, because printable characters and letter case depend on the Go release (R3).
func (c *checker) setSite(_ context.Context, from requests.Sender, p *protocol.SetSite) (state.Command, error) {
	if err := protocol.CheckSiteName(p.Name); err != nil && p.Name != "" {
		return nil, requests.Invalid(err)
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
	return &state.SetSite{Request: from.Request, Account: p.Account, Name: p.Name}, nil
}

func (c *checker) changePartners(_ context.Context, from requests.Sender, p *protocol.ChangePartners) (state.Command, error) {
	if p.Add != nil {
		if err := p.Add.Cluster.Check(); err != nil {
			return nil, protocol.Refuse(protocol.CodeInvalid, "partner: %v", err)
		}
	}
	return &state.ChangePartners{Request: from.Request, Remove: p.Remove, Add: p.Add}, nil
}

func (c *checker) setClosing(_ context.Context, from requests.Sender, p *protocol.SetClosing) (state.Command, error) {
	if err := p.Closing.Check(); err != nil {
		return nil, requests.Invalid(err)
	}
	return &state.SetClosing{Request: from.Request, Closing: p.Closing}, nil
}
