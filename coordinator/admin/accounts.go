package admin

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/account"
)

// Operators lists the keys that have a role.
func (c *Client) Operators(ctx context.Context) ([]protocol.Operator, error) {
	return account.Get[[]protocol.Operator](ctx, c.Account, protocol.PathOperators)
}

// FindOperator returns the operator with the given name or key.
func (c *Client) FindOperator(ctx context.Context, name string) (protocol.Operator, error) {
	all, err := c.Operators(ctx)
	if err != nil {
		return protocol.Operator{}, err
	}
	name = strings.TrimSpace(name) // the command line puts a space before keys that begin with a dash
	i := slices.IndexFunc(all, func(o protocol.Operator) bool { return o.Key.String() == name || o.Name == name })
	if i < 0 {
		return protocol.Operator{}, publisher.CodeUsage.Errorf("no operator has the name or key %q; to list operators, run: sheaf operator keys", name)
	}
	return all[i], nil
}

// FindParty returns the only account or machine with the given name or key. An account's first machine often has the
// account's name, so the prefix "account:" or "machine:" selects the kind.
func (c *Client) FindParty(ctx context.Context, name string) (none protocol.PartyView, err error) {
	name = strings.TrimSpace(name) // the command line puts a space before keys that begin with a dash
	kind, bare, cut := strings.Cut(name, ":")
	if !cut || kind != "account" && kind != "machine" {
		kind, bare = "", name
	}
	found, err := account.Get[[]protocol.PartyView](ctx, c.Account, protocol.PathNamed+"?name="+url.QueryEscape(bare))
	found = slices.DeleteFunc(found, func(p protocol.PartyView) bool { return kind != "" && kind != PartyKind(p) })
	switch {
	case err != nil:
		return none, err
	case len(found) == 0:
		return none, publisher.CodeUsage.Errorf("no account or machine has the name or key %q; run 'sheaf operator accounts' or 'sheaf operator machines' to list them", name)
	case !slices.ContainsFunc(found, func(p protocol.PartyView) bool { return p.Key != found[0].Key }):
		return found[0], nil
	}
	var list strings.Builder
	for _, p := range found {
		fmt.Fprintf(&list, "\n  %s  %s", p.Key, PartyKind(p))
		if !p.Account.IsZero() {
			fmt.Fprintf(&list, " of account %s", p.Account)
		}
	}
	return none, publisher.CodeUsage.Errorf("the name %q is ambiguous; use account:NAME, machine:NAME, or one of these keys:%s", bare, &list)
}

// PartyKind returns "account" or "machine".
func PartyKind(p protocol.PartyView) string {
	if p.Account.IsZero() {
		return "account"
	}
	return "machine"
}

// EachPage reads a paged list. The query ends with "?" or "&", and use returns where the next page begins.
func EachPage[P any](ctx context.Context, c *Client, query string, use func(P) (next uint32)) error {
	for last, from := uint32(0), uint32(1); from > last; {
		page, err := account.Get[P](ctx, c.Account, fmt.Sprintf("%sfrom=%d", query, from))
		if err != nil {
			return err
		}
		last, from = from, use(page)
	}
	return nil
}

// EachMachine calls use for every active machine, and also for retired machines if retired is set.
func (c *Client) EachMachine(ctx context.Context, retired bool, use func(protocol.MachineView)) error {
	query := protocol.PathMachines + "?"
	if retired {
		query += "retired=1&"
	}
	return EachPage(ctx, c, query, func(page protocol.MachinesPage) uint32 {
		for _, m := range page.Machines {
			use(m)
		}
		return page.Next
	})
}
