package views

import (
	"cmp"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// ErrUnconfirmed is the refusal for everything that must wait until a restored cluster's access is confirmed.
var ErrUnconfirmed = protocol.Refuse(protocol.CodeNotAllowed, "this cluster has been restored, and serves only its first admin and the owners of jobs until that admin confirms who has access; try again later. For the admin: sheaf operator access")

// Access returns the cluster's operators and members, and the readers of its private jobs. It is for operators only.
func (s *Reader) Access() (out protocol.AccessView) {
	Scan(s, (*state.Registry).AllAccounts, func(_ *state.State, _ task.AccountID, a *state.Account) {
		if a.Approved {
			out.Members = append(out.Members, protocol.PartyView{Key: a.Key, Name: a.Name})
		}
	})
	s.Node.View(func(v *state.State) {
		out.MembersOnly, out.Unconfirmed = v.Cluster().MembersOnly, v.Cluster().Unconfirmed
		out.Operators = v.Cluster().AllOperators()
		add := func(job task.JobID, project task.ProjectID, readers []task.Key) {
			for _, key := range readers {
				out.Shares = append(out.Shares, protocol.ShareView{Job: job, Project: v.Project(project).Name, Reader: party(v, key)})
			}
		}
		for n := range v.Chains.Len() {
			if c := v.Chains.At(n); v.Chains.Hidden(n) && c.Retention.Forgotten == 0 {
				add(c.ID, c.Project, c.Access.Readers)
			}
		}
		listed := map[task.JobID]bool{} // the jobs of a sweep have the same readers
		for n := range v.Work.PrivateJobs() {
			j, spec := v.Job(n)
			sweep := cmp.Or(spec.Continues, j.ID)
			if v.Forgotten(n) || !v.Work.Hidden(n) || j.Of != 0 || v.Chains.Began(n) || listed[sweep] {
				continue
			}
			listed[sweep] = true
			add(j.ID, j.Project, j.Access.Readers)
		}
	})
	return out
}

func party(v *state.State, key task.Key) protocol.PartyView {
	id, _ := v.AccountByKey(key) // an unknown key gives account 0, which has no name
	return protocol.PartyView{Key: key, Name: v.Account(id).Name}
}
