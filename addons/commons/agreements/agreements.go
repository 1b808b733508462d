// Package agreements identifies the clusters that an operator names as partners or as a successor, and checks that
// existing partners still match their agreements. It prints nothing, and changes nothing in any cluster.
package agreements

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/account"
)

// PartnerState says how a partner responded.
type PartnerState string

// The states of a partner.
const (
	PartnerOK          PartnerState = "ok"
	PartnerClosing     PartnerState = "closing"
	PartnerMoved       PartnerState = "new-addresses"
	PartnerRenamed     PartnerState = "new-name"
	PartnerKeyChanged  PartnerState = "key-changed"
	PartnerUnreachable PartnerState = "unreachable"
	PartnerInvalid     PartnerState = "unusable" // its address or its answer was rejected
)

// PartnerStatus is an agreement, and how the partner looks from this machine.
type PartnerStatus struct {
	protocol.Partner
	State   PartnerState      `json:"state"`
	NewName string            `json:"new_name,omitempty"`
	Problem string            `json:"problem,omitempty"`
	Closing *protocol.Closing `json:"closing,omitempty"`
}

// CheckPartners asks all partners for their signed lists.
func CheckPartners(ctx context.Context, c *account.Account, partners []protocol.Partner) []PartnerStatus {
	all, refs := make([]PartnerStatus, len(partners)), make([]protocol.ClusterRef, len(partners))
	for i, p := range partners {
		all[i], refs[i] = PartnerStatus{Partner: p, State: PartnerOK}, p.Cluster
	}
	errs := VisitAll(ctx, c, refs, func(_ context.Context, i int, v *account.Visit) error {
		switch {
		case v.List.Closing != nil:
			all[i].State, all[i].Closing = PartnerClosing, v.List.Closing
		case !slices.Equal(slices.Sorted(slices.Values(v.List.Cluster.URLs)), slices.Sorted(slices.Values(refs[i].URLs))):
			all[i].State = PartnerMoved
		case v.List.Cluster.Name != refs[i].Name:
			all[i].State, all[i].NewName = PartnerRenamed, v.List.Cluster.Label()
		}
		return nil
	})
	for i, err := range errs {
		switch {
		case err == nil:
			continue
		case errors.Is(err, errKeyChanged):
			all[i].State = PartnerKeyChanged
		case errors.Is(err, remote.ErrUnreachable):
			all[i].State = PartnerUnreachable
		default:
			all[i].State = PartnerInvalid
		}
		all[i].Problem = err.Error()
	}
	return all
}

// Candidate is a cluster that the operator is about to name as a partner or a successor.
type Candidate struct {
	Cluster  protocol.ClusterRef // its first address is the one that the operator gave
	Warnings []string            // reasons why volunteers may not get there
}

// Identify reads the signed list at an address, or at several that are separated by commas. The list must name the first
// address, because any server could relay another cluster's list.
func Identify(ctx context.Context, c *account.Account, address string) (*Candidate, error) {
	given := strings.Split(address, ",")
	list, network, err := inspect(ctx, c, given)
	if err != nil {
		return nil, fmt.Errorf("cannot identify the cluster at %s: %w", account.BaseURL(given[0]), err)
	}
	ref := list.Cluster
	i := addressIndex(ref, given[0])
	if i < 0 {
		return nil, fmt.Errorf("the cluster at %s advertises other addresses, which are the ones that volunteers would use. If %s is right, run the command with that address; otherwise ask its operator to correct --advertise",
			account.BaseURL(given[0]), terminal.ShellWord(ref.URLs[0]))
	}
	ref.URLs[0], ref.URLs[i] = ref.URLs[i], ref.URLs[0]
	found := &Candidate{Cluster: ref, Warnings: addressWarnings(ref.URLs, network)}
	if list.Closing != nil && list.Closing.Successor.Key != ref.Key && ref.ID != c.Remote.ClusterID() {
		next := list.Closing.Successor
		found.Warnings = append(found.Warnings, fmt.Sprintf("%s is closing, and names %s as its successor, at %s", ref.Label(), next.Label(), next.URLs[0]))
	}
	return found, nil
}

// Successor is like Identify, for the successor of the cluster own. A cluster that moves by replacing its coordinators
// keeps its key, so its successor is itself, at only the given addresses.
func Successor(ctx context.Context, c *account.Account, own protocol.ClusterRef, address string) (*Candidate, error) {
	next, err := Identify(ctx, c, address)
	if err != nil || next.Cluster.Key != own.Key {
		return next, err
	}
	given := protocol.ClusterRef{URLs: strings.Split(address, ",")}
	members := c.Remote.Members()
	var urls []string
	for _, m := range members {
		if hasAddress(given, m.URL) {
			urls = append(urls, m.URL)
		}
	}
	if len(urls) == 0 || len(urls) == len(members) {
		return nil, errors.New("a cluster cannot be its own successor; give another cluster's address or, for a move, the advertised addresses of the new coordinators")
	}
	next.Cluster.URLs = urls
	return next, nil
}

// addressWarnings says which volunteers will refuse a cluster's addresses, which lead to the given network.
func addressWarnings(urls []string, network remote.Network) (warnings []string) {
	switch network {
	case remote.ThisMachine:
		warnings = append(warnings, account.BaseURL(urls[0])+" is a loopback address, so volunteers on other machines will refuse it")
	case remote.LocalNetwork:
		warnings = append(warnings, account.BaseURL(urls[0])+" is on a private network, so volunteers will refuse it unless they also reach this cluster at a private address")
	}
	for _, url := range urls {
		address, _ := protocol.ParseAddress(url) // the list has been checked
		if !address.Encrypted() && !remote.IsLoopback(url) {
			return append(warnings, url+" uses plain HTTP, so volunteers will refuse it unless their client runs with --plain-http")
		}
	}
	return warnings
}

func hasAddress(ref protocol.ClusterRef, address string) bool { return addressIndex(ref, address) >= 0 }

// addressIndex returns the position of an address among a cluster's, or -1. Its scheme and fingerprint may be left out.
func addressIndex(ref protocol.ClusterRef, address string) int {
	base := func(url string) string {
		return strings.Replace(account.BaseURL(url), "://localhost:", "://127.0.0.1:", 1)
	}
	return slices.IndexFunc(ref.URLs, func(url string) bool {
		return base(url) == base(address) || base(url) == base("https://"+address) || base(url) == base("http://"+address)
	})
}

// hasHost reports whether one of a cluster's addresses is on a host, at any port.
func hasHost(ref protocol.ClusterRef, host string) bool {
	return slices.ContainsFunc(ref.URLs, func(address string) bool {
		u, err := url.Parse(address)
		return err == nil && strings.EqualFold(u.Hostname(), host)
	})
}

// FindPartner returns the partner with the given ID, address, host or name. Partners choose their own names, so a name
// never hides another partner's ID or address.
func FindPartner(partners []protocol.Partner, text string) (protocol.Partner, error) {
	for _, match := range []func(protocol.ClusterRef) bool{
		func(ref protocol.ClusterRef) bool { return ref.ID.String() == text },
		func(ref protocol.ClusterRef) bool { return hasAddress(ref, text) },
		func(ref protocol.ClusterRef) bool { return hasHost(ref, text) },
		func(ref protocol.ClusterRef) bool { return strings.EqualFold(ref.Label(), text) },
	} {
		found := slices.DeleteFunc(slices.Clone(partners), func(p protocol.Partner) bool { return !match(p.Cluster) })
		switch {
		case len(found) == 1:
			return found[0], nil
		case len(found) > 1:
			return protocol.Partner{}, publisher.CodeAmbiguousName.Errorf("%q matches %d partners; give an address, or an ID from: sheaf operator partners --json", text, len(found))
		}
	}
	return protocol.Partner{}, publisher.CodeUnknownName.Errorf("%q is not a partner of this cluster; list them with: sheaf operator partners", text)
}

// Former returns the agreement that adding a cluster would replace, or nil. That is the one with the same ID,
// or else the one at the address that the operator gave.
func Former(partners []protocol.Partner, ref protocol.ClusterRef, address string) *protocol.Partner {
	i := slices.IndexFunc(partners, func(p protocol.Partner) bool { return p.Cluster.ID == ref.ID })
	if i < 0 {
		i = slices.IndexFunc(partners, func(p protocol.Partner) bool { return hasAddress(p.Cluster, address) })
	}
	if i < 0 {
		return nil
	}
	return &partners[i]
}
