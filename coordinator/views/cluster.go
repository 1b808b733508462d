package views

import (
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// ClusterView returns the cluster's identity, members and totals.
func (s *Reader) ClusterView() protocol.ClusterView {
	v := protocol.ClusterView{
		Cluster: s.Cluster, Protocol: protocol.Version, Node: s.Name, Leader: s.Node.Leader(), Time: s.Node.Now(),
		Fingerprint: s.Fingerprint,
	}
	s.Node.View(func(st *state.State) {
		if st.Cluster().ID.IsZero() { // this node has no cluster time for opening sessions, so clients must try another
			v.Cluster = task.ClusterID{}
		}
		v.Version, v.Anyone, v.Hosts = st.Version(), st.Cluster().Anyone, st.HostCount()
		v.Name, v.MinClient = st.Cluster().Name(), st.Cluster().MinClient
		v.Members, v.Jobs, v.NewestMeter = Members(st), JobCounts(st), newestMeter(st)
		v.Setup = allKnow(st, 3)
		v.Image2, v.Sites = v.Setup, v.Setup
		v.Samples, v.StrictImages = allKnow(st, 4), allKnow(st, 5)
		v.PublicFiles = allKnow(st, 5)
		v.Logs, v.Private, v.MembersOnly = v.Samples, v.Samples, st.Cluster().MembersOnly
		v.Joins = allKnow(st, 5)
		v.Unconfirmed = st.Cluster().Unconfirmed
		agreed := st.Cluster().Partners
		v.Partners, v.PartnersVersion, v.Closing = len(agreed.Partners), agreed.Version, agreed.Closing
	})
	return v
}

// Members returns the coordinators that clients can use.
func Members(v *state.State) []protocol.Member {
	out := []protocol.Member{}
	v.Members.All(func(m *state.Member) {
		if !m.Joining { // a joining node has no data yet
			out = append(out, protocol.Member{Node: m.Node, URL: m.URL})
		}
	})
	return out
}

// newestMeter returns protocol.ClusterView.NewestMeter. Contract w2 came with cluster version 2, and large modules with 3.
func newestMeter(v *state.State) uint16 {
	switch {
	case allKnow(v, 3):
		return wasm.FolderLargeMeter
	case allKnow(v, 2):
		return wasm.FolderMatrixMeter
	}
	return 0
}

// allKnow reports whether every member supports a cluster version. The members' versions count too, because a new
// cluster takes a moment to raise its own.
func allKnow(v *state.State, version uint16) bool {
	all := true
	v.Members.All(func(m *state.Member) { all = all && max(m.Knows(), v.Version()) >= version })
	return all
}

// JobCounts counts the standalone jobs and the chains by their state.
func JobCounts(v *state.State) (c protocol.JobCounts) {
	counts := map[state.JobState]*int{state.JobRunning: &c.Running, state.JobDone: &c.Done, state.JobCancelled: &c.Cancelled, state.JobStopped: &c.Cancelled}
	for l, n := range v.Archive.Listed() {
		*counts[l.State] += n
	}
	return c
}
