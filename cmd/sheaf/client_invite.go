package main

import (
	"crypto/rand"
	"errors"
	"fmt"

	"github.com/sheafgrid/sheaf/internal/identity"
	"github.com/sheafgrid/sheaf/protocol"
)

type clientInviteCommand struct {
	Account string `help:"File with your account's key. Default: the client's." default:"${accountFile}" type:"path" placeholder:"FILE"`
	steerFlags
}

func (c *clientInviteCommand) Run(a *app) error {
	s, _, err := c.ask(a, nil)
	if err != nil {
		return err
	}
	account, err := identity.Load(keyOf(c.Data, c.Account), identity.Account)
	if err != nil {
		return fmt.Errorf("the account that the client belongs to: %w. Name the file of its key with --account", err)
	}
	var links []string
	for _, k := range s.Clusters {
		if len(k.Members) == 0 {
			continue // it has met nobody there yet
		}
		address, err := protocol.ParseAddress(k.Members[0])
		if err != nil {
			return err
		}
		invitation, err := identity.InviteNew(account, rand.Reader)
		if err != nil {
			return err
		}
		links = append(links, address.Base+"/give#invitation="+invitation.Code())
	}
	if len(links) == 0 {
		return errors.New("the client has not reached its cluster yet; try again later")
	}
	a.Print(map[string][]string{"links": links})
	a.Say("Open this in one browser. Its tab then computes for your account, %s:\n", identity.Name(protocol.PublicKey(account)))
	for _, link := range links {
		a.Say("  %s\n", link)
	}
	a.Say("Make a new link for each browser, and show it to nobody else. It does not hold your account's key.")
	return nil
}
