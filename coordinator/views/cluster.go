package views

import (
	"slices"
	"strings"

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
		v.Members, v.Jobs, v.NewestMeter = Members(st), jobCounts(st), newestMeter(st)
		v.Setup = allKnow(st, 3)
		v.Image2, v.Sites = v.Setup, v.Setup
		v.Samples = allKnow(st, 4)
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

// Origins returns the coordinators' addresses as browsers send them in the Origin header.
func (s *Reader) Origins() (all []string) {
	s.Node.View(func(v *state.State) {
		for _, m := range Members(v) {
			if a, err := protocol.ParseAddress(m.URL); err == nil {
				all = append(all, origin(a))
			}
		}
	})
	return all
}

func origin(a protocol.Address) string {
	usual := ":80"
	if a.Encrypted() {
		usual = ":443"
	}
	return strings.TrimSuffix(strings.ToLower(a.Base), usual)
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

func jobCounts(v *state.State) (c protocol.JobCounts) {
	counts := map[state.JobState]*int{state.JobRunning: &c.Running, state.JobDone: &c.Done, state.JobCancelled: &c.Cancelled, state.JobStopped: &c.Cancelled}
	EachListed(v, func(_ task.ProjectID, is state.JobState) { *counts[is]++ })
	return c
}

// EachListed calls fn for each standalone job and each chain.
func EachListed(v *state.State, fn func(task.ProjectID, state.JobState)) {
	for n := task.JobNumber(1); n <= v.Jobs(); n++ {
		if j, _ := v.Job(n); standsAlone(v, n) {
			fn(j.Project, j.State)
		}
	}
	for n := range v.Chains.Len() {
		fn(v.Chains.At(n).Project, v.Chains.At(n).State)
	}
}

const maxRunningShown = 100 // jobs in an overview

// Overview returns the cluster's current numbers. They may be a second old.
func (s *Reader) Overview() protocol.OverviewView {
	return s.latest.Get(FreshFor, func() protocol.OverviewView {
		now := s.Node.Now()
		o := protocol.OverviewView{Node: s.Name, Leader: s.Node.Leader(), Running: []protocol.RunningView{}}
		s.Node.View(func(v *state.State) {
			o.Time = v.Cluster().Now
			o.Jobs, o.Fleet, o.Tasks = jobCounts(v), fleet(v, now), taskCounts(v)
			v.Projects(func(_ task.ProjectID, p *state.Project) { o.Credit -= p.Spent })
			o.Entries, _ = v.Log.Tree()
			o.Energy = energy(v)
			for _, n := range slices.Backward(v.Chains.Running()) {
				if chain := chainRow(v, n); len(o.Running) < maxRunningShown/2 {
					o.Running = append(o.Running, protocol.RunningView{Job: chain.Job, Levels: []protocol.LevelCount{chain.Chain.Progress()}})
				}
			}
			active := v.ActiveJobs()
			for i := len(active) - 1; i >= 0 && len(o.Running) < maxRunningShown; i-- {
				if j, _ := v.Job(active[i]); j.Of == 0 {
					o.Running = append(o.Running, runningView(v, j))
				}
			}
		})
		return o
	})
}

// energy returns the energy used by finished jobs. That of running jobs would reveal how many results have arrived,
// and therefore whether they differ (T3).
func energy(v *state.State) *protocol.Energy {
	var used protocol.Electricity
	for n := task.JobNumber(1); n <= v.Jobs(); n++ {
		if j, _ := v.Job(n); j.State != state.JobRunning && j.Of == 0 {
			used.Add(v.Shares.Electricity(n))
		}
	}
	return used.Energy()
}

func runningView(v *state.State, j *state.Job) protocol.RunningView {
	r := protocol.RunningView{Job: j.ID}
	for _, id := range j.Stages {
		st := v.Stage(id)
		r.Levels = append(r.Levels, protocol.LevelCount{Tasks: st.Count, Begun: st.Begun(), Released: v.Released(id)})
	}
	return r
}

func fleet(v *state.State, now task.Millis) protocol.FleetView {
	hosts, online := v.Registry.HostCounts(), v.Registry.Online(now)
	machines := hosts.Enrolled - hosts.Ended // or a site's nodes would count again in every allocation
	return protocol.FleetView{Machines: machines, Retired: machines - hosts.Active, Active: online.Hosts, Cores: online.Cores}
}

// taskCounts leaves out the attempts: their number tells whether results differ (T3).
func taskCounts(v *state.State) (c protocol.TaskCounts) {
	for _, n := range v.ActiveJobs() {
		id := v.CurrentStage(n)
		st := v.Stage(id)
		c.Begun += st.Begun() - min(st.Begun(), v.Released(id))
		c.Untouched += st.Count - st.Begun()
	}
	return c
}
