package audit_test

import (
	"testing"

	"github.com/sheafgrid/sheaf/addons/commons/audit"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

func TestForgettingIsAudited(t *testing.T) {
	admin, moderator, job := task.Key{1}, task.Key{2}, task.JobID{1}
	notice := func(by task.Key, day task.Millis) protocol.Announcement {
		return &protocol.AnnouncedNotice{Job: job, From: day * charter.Day, By: by}
	}
	byOperator := &protocol.AnnouncedForget{Job: job, Cause: protocol.ForgetOperator, By: admin}
	type days = map[task.Millis]protocol.Announcement
	for name, c := range map[string]struct {
		entries days
		fault   string
	}{
		"after the notice":       {days{1: notice(moderator, 15), 15: byOperator}, ""},
		"an admin's emergency":   {days{1: notice(admin, 1), 2: byOperator}, ""},
		"by its publisher":       {days{1: &protocol.AnnouncedForget{Job: job, Cause: protocol.ForgetPublisher}}, ""},
		"before its end":         {days{1: notice(moderator, 15), 14: byOperator}, audit.FaultForget},
		"without a notice":       {days{1: byOperator}, audit.FaultForget},
		"after it was withdrawn": {days{1: notice(admin, 2), 2: notice(admin, 0), 3: byOperator}, audit.FaultForget},
		"by a policy without":    {days{1: &protocol.AnnouncedForget{Job: job, Cause: protocol.ForgetPolicy}}, audit.FaultForget},
		"a moderator's haste":    {days{1: notice(moderator, 2)}, audit.FaultRole},
		"a stranger's notice":    {days{1: notice(task.Key{3}, 20)}, audit.FaultRole},
	} {
		fault := ""
		a := audit.New(0, func(c audit.Contradiction) { fault += c.Fault })
		a.Read(protocol.EncodeAnnouncement(1, &protocol.AnnouncedPolicy{From: 1, Policy: charter.Default()}))
		a.Read(protocol.EncodeAnnouncement(1, &protocol.AnnouncedOperator{Key: admin, Role: protocol.RoleAdmin}))
		a.Read(protocol.EncodeAnnouncement(1, &protocol.AnnouncedOperator{Key: moderator, Role: protocol.RoleModerator, By: admin}))
		for day := range task.Millis(20) {
			if e := c.entries[day]; e != nil {
				a.Read(protocol.EncodeAnnouncement(day*charter.Day, e))
			}
		}
		if fault != c.fault {
			t.Errorf("%s: found %q, want %q", name, fault, c.fault)
		}
	}
}
