package audit_test

import (
	"testing"

	"github.com/sheafgrid/sheaf/addons/commons/audit"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

func TestRolesAreAudited(t *testing.T) {
	admin, moderator, other := task.Key{1}, task.Key{2}, task.Key{3}
	for name, c := range map[string]struct {
		last  protocol.Announcement
		wrong bool
	}{
		"a moderator bans":          {&protocol.AnnouncedBan{Key: other, Until: 9, By: moderator}, false},
		"a lost key is replaced":    {&protocol.AnnouncedOperator{Key: other, Role: protocol.RoleAdmin, Node: "n1"}, false},
		"a stranger bans":           {&protocol.AnnouncedBan{Key: admin, Until: 9, By: other}, true},
		"a stranger cancels":        {&protocol.AnnouncedCancel{By: other}, true},
		"a stranger vouches freely": {&protocol.AnnouncedKnown{By: other}, true},
		"a moderator gives a role":  {&protocol.AnnouncedOperator{Key: other, Role: protocol.RoleReadOnly, By: moderator}, true},
		"a second founder":          {&protocol.AnnouncedOperator{Key: other, Role: protocol.RoleAdmin}, true},
		"the last admin goes":       {&protocol.AnnouncedOperator{Key: admin, By: admin}, true},
	} {
		var found []audit.Contradiction
		a := audit.New(0, func(c audit.Contradiction) { found = append(found, c) })
		a.Read(protocol.EncodeAnnouncement(1, &protocol.AnnouncedOperator{Key: admin, Role: protocol.RoleAdmin}))
		a.Read(protocol.EncodeAnnouncement(1, &protocol.AnnouncedOperator{Key: moderator, Role: protocol.RoleModerator, By: admin}))
		a.Read(protocol.EncodeAnnouncement(1, c.last))
		if c.wrong != (len(found) > 0) || c.wrong && (found[0].Entry != 2 || found[0].Fault != audit.FaultRole) {
			t.Errorf("%s: found %v", name, found)
		}
	}
}
