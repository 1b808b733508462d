package audit

import (
	"cmp"
	"reflect"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// FaultPartners means that a partner list breaks its limits, or does not follow from the previous list.
const FaultPartners = "invalid partner list"

// partnerList checks that a list is valid and newer than the last one, and that only an admin changed it. A restore
// repeats the list without naming an admin, and may drop the closing notice.
func (a *Audit) partnerList(p *protocol.AnnouncedPartners) {
	last := a.partners
	a.partners = *p
	partners, closing := maskPartners(p)
	if err := cmp.Or(protocol.CheckPartners(task.ClusterID{}, partners), closing.Check()); err != nil {
		a.report(FaultPartners, "%v", err)
	}
	if p.Version <= last.Version {
		a.report(FaultPartners, "version %d follows version %d", p.Version, last.Version)
	}
	repeated := reflect.DeepEqual(p.Partners, last.Partners) && (p.Closing == nil || reflect.DeepEqual(p.Closing, last.Closing))
	switch {
	case p.By.IsZero() && !repeated && (a.whole || last.Version > 0):
		a.report(FaultRole, "the partner list changed, but the entry names no admin")
	case !p.By.IsZero() && len(a.roles) > 0 && a.roles[p.By] != protocol.RoleAdmin:
		a.report(FaultRole, "key %s changed the partner list, but has the role %s", p.By, a.roles[p.By])
	}
}
