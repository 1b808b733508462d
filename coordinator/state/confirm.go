package state

import (
	"slices"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// A backup or a survivor cannot know who lost access after its last entry. So if it has any access to lose, the restored
// cluster is unconfirmed: it admits only operators and owners, until an admin has reviewed its members and shares.

// unconfirmedSince is the cluster version that introduced Cluster.Unconfirmed.
const unconfirmedSince = 5

// awaitConfirmation runs during a restore. Invitations are dropped, because nobody can tell which were withdrawn or used.
func (s *State) awaitConfirmation() {
	c := &s.cluster
	if c.MembersOnly || c.HasPrivate || len(c.Invitations) > 0 || s.Registry.hasMembers() {
		c.Unconfirmed, c.Invitations = true, nil
		c.Version = max(c.Version, unconfirmedSince) // older programs would admit everyone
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

// Restricts reports whether a key must wait for the confirmation before it can do more than manage its own jobs.
func (c *Cluster) Restricts(key task.Key) bool {
	return c.Unconfirmed && c.Role(key) == protocol.RoleNone
}

// sharesWith reports whether an owner's list of readers lets a key read.
func (c *Cluster) sharesWith(readers []task.Key, key task.Key) bool {
	return !c.Restricts(key) && slices.Contains(readers, key)
}

// forOwner lets a moderator of an unconfirmed cluster remove readers in the owner's name. Other commands stay as they are.
func (c *ShareJob) forOwner(s *State) *ShareJob {
	job, ok := s.Holding(c.Share.Job)
	onlyRemoves := len(c.Share.Add) == 0 && !c.Share.Publish
	if ok && onlyRemoves && s.cluster.Unconfirmed && s.cluster.Role(c.Request.Key) >= protocol.RoleModerator {
		return &ShareJob{Request{Key: s.Account(job.Account).Key}, c.Share}
	}
	return c
}
