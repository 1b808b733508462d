package state

import (
	"slices"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// A backup or a survivor cannot know who lost access after its last entry. So if it has any access to lose, the restored
// cluster is unconfirmed: it admits only its first admin and owners, until that admin has reviewed its operators, members
// and shares.

// awaitConfirmation runs during a restore. Invitations are dropped, because nobody can tell which were withdrawn or used.
func (s *State) awaitConfirmation() {
	c := &s.cluster
	if c.MembersOnly || c.HasPrivate || len(c.Invitations) > 0 || len(c.Operators) > 1 || s.Registry.hasMembers() {
		c.Unconfirmed, c.Invitations = true, nil
	}
}

// wake makes the leader look for due moves again.
func (s *Chains) wake() { s.events++ }

func (s *Registry) hasMembers() bool {
	for _, a := range s.accounts.From(1) {
		if a.Approved {
			return true
		}
	}
	return false
}

func (s *Registry) ownsProject(key task.Key) bool {
	if id, ok := s.accountOf[key]; ok {
		for _, p := range s.projects.From(1) {
			if p.Owner == id {
				return true
			}
		}
	}
	return false
}

// FirstAdmin returns the only operator whose key works while the cluster is unconfirmed.
func (c *Cluster) FirstAdmin() protocol.Operator {
	all := c.AllOperators()
	return all[slices.IndexFunc(all, isAdmin)]
}

// Restricts reports whether a key must wait for the confirmation before it can do more than manage its own jobs.
func (c *Cluster) Restricts(key task.Key) bool {
	return c.Unconfirmed && key != c.FirstAdmin().Key
}

// sharesWith reports whether an owner's list of readers lets a key read.
func (c *Cluster) sharesWith(readers []task.Key, key task.Key) bool {
	return !c.Restricts(key) && slices.Contains(readers, key)
}

// forOwner lets the admin of an unconfirmed cluster remove readers in the owner's name. Other commands stay as they are.
func (c *ShareJob) forOwner(s *State) *ShareJob {
	job, ok := s.Holding(c.Share.Job)
	onlyRemoves := len(c.Share.Add) == 0 && !c.Share.Publish
	if ok && onlyRemoves && s.cluster.Unconfirmed && !s.cluster.Restricts(c.Request.Key) {
		return &ShareJob{Request{Key: s.Account(job.Account).Key}, c.Share}
	}
	return c
}
