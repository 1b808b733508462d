package audit

import (
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// FaultRole: somebody acted as an operator without the role for it, or the last admin was taken away.
const FaultRole = "operator without the role"

// operator: the first entry names who made the cluster. From then on an admin or a coordinator gives roles and takes
// them back, and an admin remains.
func (a *Audit) operator(o *protocol.AnnouncedOperator) {
	if !a.whole {
		return // roles may have been given before
	}
	if o.Node == "" && (len(a.roles) > 0 || !o.By.IsZero()) && a.roles[o.By] != protocol.RoleAdmin {
		a.report(FaultRole, "key %s was given the role %s by %s, which is not an admin key", o.Key, o.Role, o.By)
	}
	if a.roles == nil {
		a.roles = map[task.Key]protocol.Role{}
	}
	a.roles[o.Key] = o.Role
	for _, role := range a.roles {
		if role == protocol.RoleAdmin {
			return
		}
	}
	a.report(FaultRole, "key %s was given the role %s, leaving no admin", o.Key, o.Role)
}

// moderated: only moderators and admins ban, cancel the jobs of others, and vouch without limit. Until the first change
// of operators the log has not said who is one.
func (a *Audit) moderated(by task.Key, did string) {
	if len(a.roles) > 0 && a.roles[by] < protocol.RoleModerator {
		a.report(FaultRole, "key %s %s, but has the role %s", by, did, a.roles[by])
	}
}
