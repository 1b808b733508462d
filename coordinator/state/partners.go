package state

import (
	"reflect"
	"slices"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// ChangePartners carries out protocol.ChangePartners. The leader has checked the partner's name, key and addresses.
type ChangePartners struct {
	Request `msgpack:"q"`
	Remove  task.ClusterID    `msgpack:"r,omitempty"`
	Add     *protocol.Partner `msgpack:"a,omitempty"`
}

func (c *ChangePartners) apply(s *State) Answer {
	if why := s.cluster.permit(c.Request.Key, protocol.RoleAdmin, toChangePartners); why != nil {
		return refusal(why)
	}
	old := s.cluster.Partners
	all := slices.DeleteFunc(slices.Clone(old.Partners), func(p protocol.Partner) bool { return p.Cluster.ID == c.Remove })
	if c.Add != nil {
		switch at := slices.IndexFunc(all, func(p protocol.Partner) bool { return p.Cluster.ID == c.Add.Cluster.ID }); {
		case at < 0:
			all = append(all, *c.Add)
		case all[at].Cluster.Key != c.Add.Cluster.Key:
			return refuse(partnerKeyDiffers, c.Add.Cluster.ID)
		default:
			all[at] = *c.Add
		}
	}
	if why := s.cluster.refusePartners(all); why != nil {
		return refusal(why)
	}
	if len(all) == 0 {
		all = nil // as in a state that was read from a snapshot
	}
	if reflect.DeepEqual(all, old.Partners) {
		return Answer{Existed: true}
	}
	s.setPartners(all, old.Closing, c.Request.Key)
	return Answer{}
}

// refusePartners returns why the cluster cannot have these agreements, or nil. Apply cannot use protocol.CheckPartners,
// whose verdict on names depends on the program's Unicode tables (R3).
func (c *Cluster) refusePartners(all []protocol.Partner) *Refusal {
	lent := 0
	for _, p := range all {
		if p.Cluster.ID == c.ID {
			return because(ownPartner)
		}
		lent += int(p.Share)
	}
	switch {
	case len(all) > protocol.MaxPartners:
		return because(tooManyPartners, protocol.MaxPartners)
	case lent > protocol.MaxLentPercent:
		return because(tooMuchLent, lent, protocol.MaxLentPercent)
	}
	return nil
}

// SetClosing publishes or withdraws the closing notice. The leader has checked the notice.
type SetClosing struct {
	Request `msgpack:"q"`
	Closing *protocol.Closing `msgpack:"c,omitempty"`
}

func (c *SetClosing) apply(s *State) Answer {
	if why := s.cluster.permit(c.Request.Key, protocol.RoleAdmin, toNameSuccessor); why != nil {
		return refusal(why)
	}
	if reflect.DeepEqual(c.Closing, s.cluster.Partners.Closing) {
		return Answer{Existed: true}
	}
	s.setPartners(s.cluster.Partners.Partners, c.Closing, c.Request.Key)
	return Answer{}
}

func (c *Cluster) nextListVersion() uint32 { return max(c.Partners.Version+1, uint32(c.Now/1000)) }

// setPartners replaces the section, and announces it. Snapshots and readers may share the old values, which never change.
func (s *State) setPartners(all []protocol.Partner, closing *protocol.Closing, by task.Key) {
	version := s.cluster.nextListVersion()
	s.cluster.Partners = protocol.Partnerships{Version: version, Changed: s.cluster.Now, Partners: all, Closing: closing}
	s.Log.add(&protocol.AnnouncedPartners{Version: version, Partners: all, Closing: closing, By: by})
	s.Giving.followAgreements(all)
}

// renewPartners gives a restored cluster's list a new version, because it is now signed with a new key. A notice that
// the cluster is moving is dropped: it names coordinators and a key that the restore has replaced.
func (s *State) renewPartners(formerID task.ClusterID) {
	p := s.cluster.Partners
	if p.Changed == 0 { // there is nothing to log, but borrowed machines must notice the new key
		s.cluster.Partners.Version = s.cluster.nextListVersion()
		return
	}
	if p.Closing != nil && p.Closing.Successor.ID == formerID {
		p.Closing = nil
	}
	s.setPartners(p.Partners, p.Closing, task.Key{})
}

// partners checks that the agreements are within their limits.
func (c *checker) partners() {
	why := c.s.cluster.refusePartners(c.s.cluster.Partners.Partners)
	c.expect(why == nil, "partners: %v", why.Worded())
}
