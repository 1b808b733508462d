package summary

import (
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/coordinator/views"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

const maxRunningShown = 100 // jobs in an overview

// Overview returns the cluster's current numbers. They may be a second old.
func (s *Reader) Overview() protocol.OverviewView {
	return s.latest.Get(views.FreshFor, func() protocol.OverviewView {
		now := s.Node.Now()
		o := protocol.OverviewView{Node: s.Name, Leader: s.Node.Leader(), Running: []protocol.RunningView{}}
		s.Node.View(func(v *state.State) {
			o.Time = v.Cluster().Now
			o.Jobs, o.Fleet, o.Tasks = views.JobCounts(v), fleet(v, now), taskCounts(v)
			for _, p := range v.Projects() {
				o.Credit -= p.Spent
			}
			o.Entries, _ = v.Log.Tree()
			o.Energy = v.Archive.Totals().Electricity.Energy()
			for _, n := range slices.Backward(v.Chains.Running()) {
				if chain := views.ChainRow(v, n, task.Key{}); len(o.Running) < maxRunningShown/2 {
					o.Running = append(o.Running, protocol.RunningView{Job: chain.Job, Project: chain.Project, Levels: []protocol.LevelCount{chain.Chain.Progress()}})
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

func runningView(v *state.State, j *state.Job) protocol.RunningView {
	r := protocol.RunningView{Job: j.ID, Project: v.Project(j.Project).Name}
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
