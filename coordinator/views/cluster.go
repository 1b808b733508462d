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
		v.Members = Members(st)
		v.Jobs = JobCounts(st)
		v.Supported = st.Version()
		v.NewestMeter = wasm.FolderLargeMeter
		if v.Supported >= 4 {
			v.Setup = true
			v.Image2 = true
			v.Sites = true
			v.Samples = true
			v.Private = true
			v.Logs = true
		}
		if v.Supported >= 5 {
			v.NewestMeter = wasm.NewestMeter
		}
		v.MembersOnly = st.Cluster().MembersOnly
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

// JobCounts counts the standalone jobs and the chains by their state.
func JobCounts(v *state.State) (c protocol.JobCounts) {
	counts := map[state.JobState]*int{state.JobRunning: &c.Running, state.JobDone: &c.Done, state.JobCancelled: &c.Cancelled, state.JobStopped: &c.Cancelled}
	for l, n := range v.Archive.Listed() {
		*counts[l.State] += n
	}
	return c
}
