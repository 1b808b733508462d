package audit_test

import (
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/addons/commons/audit"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

func TestPartnerListsAreAudited(t *testing.T) {
	admin, id := task.Key{1}, task.ClusterID{2}
	ref := protocol.ClusterRef{ID: id, URLs: []string{"https://partner.test"}, Key: id.String() + "+00000000+" + strings.Repeat("A", 44)}
	agreed := []protocol.Partner{{Cluster: ref}}
	for name, c := range map[string]struct {
		next  protocol.AnnouncedPartners
		fault string
	}{
		"an admin's change":      {protocol.AnnouncedPartners{Version: 9, By: admin}, ""},
		"a restore":              {protocol.AnnouncedPartners{Version: 9, Partners: agreed}, ""},
		"a stranger's change":    {protocol.AnnouncedPartners{Version: 9, By: task.Key{3}}, audit.FaultRole},
		"an anonymous successor": {protocol.AnnouncedPartners{Version: 9, Partners: agreed, Closing: &protocol.Closing{Successor: ref}}, audit.FaultRole},
		"a reused version":       {protocol.AnnouncedPartners{Version: 5, By: admin}, audit.FaultPartners},
		"too large a share":      {protocol.AnnouncedPartners{Version: 9, Partners: []protocol.Partner{{Cluster: ref, Share: 81}}, By: admin}, audit.FaultPartners},
	} {
		found := ""
		a := audit.New(0, func(c audit.Contradiction) { found += c.Fault })
		a.Read(protocol.EncodeAnnouncement(1, &protocol.AnnouncedOperator{Key: admin, Role: protocol.RoleAdmin}))
		a.Read(protocol.EncodeAnnouncement(1, &protocol.AnnouncedPartners{Version: 5, Partners: agreed, By: admin}))
		a.Read(protocol.EncodeAnnouncement(1, &c.next))
		if found != c.fault {
			t.Errorf("%s: found %q, want %q", name, found, c.fault)
		}
	}
}

func TestNewerCharactersAreNoFault(t *testing.T) {
	admin, id := task.Key{1}, task.ClusterID{2}
	for name, want := range map[string]int{"Lab \U0003FFFD": 0, "two\nlines": 3, "a\u202eb": 3} {
		ref := protocol.ClusterRef{ID: id, Name: name, URLs: []string{"https://partner.test"}, Key: id.String() + "+00000000+" + strings.Repeat("A", 44)}
		faults := 0
		a := audit.New(0, func(audit.Contradiction) { faults++ })
		a.Read(protocol.EncodeAnnouncement(1, &protocol.AnnouncedSite{Account: task.Key{3}, Name: name, Trusted: true, By: admin}))
		a.Read(protocol.EncodeAnnouncement(1, &protocol.AnnouncedPartners{Version: 1, Partners: []protocol.Partner{{Cluster: ref}}, By: admin}))
		a.Read(protocol.EncodeAnnouncement(1, &protocol.AnnouncedPartners{Version: 2, Closing: &protocol.Closing{Successor: ref, Message: name}, By: admin}))
		if faults != want {
			t.Errorf("%q: %d faults, want %d", name, faults, want)
		}
	}
}
