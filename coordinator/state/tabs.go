package state

import (
	"iter"

	"github.com/sheafgrid/sheaf/task"
)

// CloseTabs records that browser tabs have gone silent, so that they no longer count as online. Their attempts and the
// rules for checking results are not affected: a reload must not make a small fleet look deserted.
type CloseTabs struct {
	Tabs []SilentTab `msgpack:"t,omitempty"`
}

// SilentTab names a tab and its last logged contact. The tab stays open if it has made contact since.
type SilentTab struct {
	Host task.HostID `msgpack:"h"`
	Seen task.Millis `msgpack:"s"`
}

func (c *CloseTabs) apply(s *State) (_ Answer) {
	for _, tab := range c.Tabs {
		if s.Registry.hosts.Names(tab.Host) && s.Host(tab.Host).Seen == tab.Seen {
			s.Registry.setClosed(tab.Host, true)
		}
	}
	return
}

func (s *Registry) setClosed(id task.HostID, closed bool) {
	if s.hosts.At(id).Closed == closed {
		return
	}
	h := s.hosts.Edit(id)
	s.roster.setOnline(id, h, false)
	h.Closed = closed
	s.roster.file(id, h)
}

// OpenTabs returns the browser tabs that count as online.
func (s *Registry) OpenTabs() iter.Seq2[task.HostID, *Host] {
	return recordsIn(&s.hosts, &s.roster.tabs, 1)
}
