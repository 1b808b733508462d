package state

import (
	"iter"

	"github.com/sheafgrid/sheaf/task"
)

// Browser tabs and batch hosts are transient. Each is closed by its farewell, or by the leader once it is silent, and
// its next exchange reopens it. A closed tab is merely offline. A closed batch host is retired, and loses its tasks.
// So is any other host that sends a farewell, which it does when it leaves the cluster or is no longer lent to it.
//
// The rules for small fleets still count a closed host: neither a reload nor a gap between two allocations may make a
// fleet look deserted.

// CloseHosts closes transient hosts that have gone silent.
type CloseHosts struct {
	Hosts []SilentHost `msgpack:"t,omitempty"`
}

// SilentHost names a host and its last logged contact. The host stays open if it has made contact since.
type SilentHost struct {
	Host task.HostID `msgpack:"h"`
	Seen task.Millis `msgpack:"s"`
}

func (c *CloseHosts) apply(s *State) (_ Answer) {
	for _, silent := range c.Hosts {
		if s.Registry.hosts.Names(silent.Host) && s.Host(silent.Host).Seen == silent.Seen {
			s.Registry.setClosed(silent.Host, true)
			s.Work.freeIfEnded(silent.Host)
		}
	}
	return
}

// Ended reports whether a host has left the cluster, or is a batch host whose allocation is over.
func (h *Host) Ended() bool { return h.Closed && (h.Facts.Batch || !h.Facts.Tab()) }

func (s *Registry) setClosed(id task.HostID, closed bool) {
	if s.hosts.At(id).Closed == closed {
		return
	}
	h := s.hosts.Edit(id)
	s.roster.setOnline(id, h, false)
	h.Closed = closed
	s.roster.file(id, h)
}

// freeIfEnded offers the tasks of a host that has ended to others, at no cost to their attempts. The host may only
// be suspended or cut off, so its results still count if they arrive before the tasks are reassigned.
func (s *Work) freeIfEnded(host task.HostID) {
	if !s.registry.hosts.At(host).Ended() {
		return
	}
	for _, slot := range s.heldBy(host) {
		if a := s.attempts.At(slot); a.State == AttemptOpen {
			s.trust.giveUp(a)
			s.endEarly(slot)
			s.excuse(slot)
			s.closeAttempt(slot, AttemptExpired)
		}
	}
}

// TransientHosts returns the batch hosts and the online tabs that are not closed.
func (s *Registry) TransientHosts() iter.Seq2[task.HostID, *Host] {
	return recordsIn(&s.hosts, &s.roster.transient, 1)
}
