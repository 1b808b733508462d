package steer

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"reflect"
	"slices"
	"sync"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/jsonfile"
	"github.com/sheafgrid/sheaf/addons/desktop/partners"
	"github.com/sheafgrid/sheaf/client/journal"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// MembershipFile holds a client's Memberships.
const MembershipFile = "memberships.json"

// Membership records how the owner came to a cluster, and what is needed to follow it elsewhere.
type Membership struct {
	URL      string         `json:"url,omitempty"`      // the address, if it came from a list or a notice
	Referrer remote.Network `json:"referrer,omitempty"` // of that list or notice; it applies for as long as URL is used
	FoundIn  remote.Network `json:"found_in,omitempty"` // where URL led when the owner agreed to it
	Former   []string       `json:"former,omitempty"`   // addresses from which the owner followed a notice
	Moving   bool           `json:"moving,omitempty"`   // the journal still has the former addresses
	Declined string         `json:"declined,omitempty"` // the token of a notice

	// Listing is kept because a cluster that has closed can no longer tell it.
	control.Listing
	Carried bool `json:"carried,omitempty"` // it comes from the predecessor, and has not been sent yet
}

// Memberships is indexed by cluster ID. The first cluster has the zero ID.
type Memberships map[task.ClusterID]Membership

// LoadMemberships reads the memberships from a client's data directory.
func LoadMemberships(dir string) (all Memberships, err error) {
	_, err = jsonfile.Read(filepath.Join(dir, MembershipFile), &all, "restore it, or delete it to trust your clusters as if you had typed their addresses")
	return all, err
}

func (all Memberships) save(dir string) error {
	return jsonfile.Write(filepath.Join(dir, MembershipFile), all)
}

// CopyOrigins tells a new data directory which of another's addresses came from a list or a notice, so that they stay
// subject to remote.Config.Referrer.
func CopyOrigins(from, to string) error {
	all, err := LoadMemberships(from)
	if err != nil || len(all) == 0 {
		return err
	}
	for id, m := range all {
		all[id] = Membership{URL: m.URL, Referrer: m.Referrer, FoundIn: m.FoundIn}
	}
	return all.save(to)
}

// Closing returns the notice in a cluster's list, or nil if there is nothing to follow. The list may be nil. address is
// the one that the client uses for the cluster.
func (m Membership) Closing(list *partners.List, address string) *control.Closing {
	if list == nil || list.Closing == nil {
		return nil
	}
	to := &list.Closing.Successor
	notice := &control.Closing{
		Cluster: control.Label(list.Cluster.Name, address), Successor: control.Label(to.Name, to.URLs[0]), Message: list.Closing.Message,
		Move: to.ID == list.Cluster.ID, Token: task.Sum(fmt.Appendln(nil, list.Cluster.ID, to.Key, to.URLs)).String(),
	}
	notice.Declined = notice.Token == m.Declined
	switch {
	case notice.Move && (slices.Contains(to.URLs, address) || slices.Contains(to.URLs, m.URL)):
		return nil
	case notice.Move:
		notice.Successor = control.PartnerAddress(to.URLs[0])
	}
	return notice
}

// membershipStore keeps an open client's memberships in step with their file.
type membershipStore struct {
	dir string
	mu  sync.Mutex // may be taken while holding Client.at
	all Memberships
}

func (s *membershipStore) of(id task.ClusterID) Membership {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.all[id]
}

// edit changes a membership, unless the change cannot be saved.
func (s *membershipStore) edit(id task.ClusterID, edit func(*Membership)) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	m := s.all[id]
	edit(&m)
	if reflect.DeepEqual(m, s.all[id]) {
		return nil
	}
	all := Memberships{}
	maps.Copy(all, s.all)
	all[id] = m
	err := all.save(s.dir)
	if err == nil {
		s.all = all
	}
	return err
}

// changeWith makes a change that opens an agent. The agent must never run without its Referrer, so the membership is
// saved first, and restored if the change fails.
func (c *Client) changeWith(ctx context.Context, change control.Change, id task.ClusterID, edit func(*Membership)) error {
	before := c.memberships.of(id)
	err := c.memberships.edit(id, edit)
	if err != nil {
		return fmt.Errorf("%s: %w", Unchanged, err)
	}
	revisions, err := c.change(&change, nil)
	if revisions == nil {
		return errors.Join(err, c.memberships.edit(id, func(m *Membership) { *m = before }))
	}
	return errors.Join(err, c.settled(ctx, revisions))
}

// route completes a move, and returns the addresses and the Referrer for a cluster's next agent. The caller holds at,
// and has closed the previous agent.
func (c *Client) route(k *cluster, dir string, urls []string) ([]string, remote.Network, error) {
	m := c.memberships.of(k.id)
	if m.Moving && k.id.IsZero() {
		urls = []string{m.URL}
		c.Config.URLs = urls
	}
	if len(urls) > 0 && !slices.Contains(urls, m.URL) { // the owner has typed an address
		return urls, 0, c.memberships.edit(k.id, func(m *Membership) { m.URL, m.Referrer, m.FoundIn, m.Moving = "", 0, 0, false })
	}
	if !m.Moving {
		return urls, m.Referrer, nil
	}
	err := withJournal(dir, func(j *journal.Journal) error { // whoever gets the old addresses or keys must not be trusted
		return errors.Join(j.SetChoice(journal.Choice{URL: m.URL, Cluster: k.id}), j.SetMembers([]protocol.Member{{URL: m.URL}}), j.SetFingerprint(task.Digest{}))
	})
	if err != nil {
		return nil, 0, err
	}
	return urls, m.Referrer, c.memberships.edit(k.id, func(m *Membership) { m.Moving = false })
}
