package httpapi

import (
	"cmp"
	"maps"
	"net/http"
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// usage adds up all jobs by month and project, a few at a time.
func (s *Server) usage(*http.Request) (any, error) {
	type key struct {
		month   string
		project task.ProjectID
	}
	sums, now := map[key]protocol.Usage{}, s.cfg.Node.Now()
	for n, more := task.JobNumber(1), true; more; {
		s.view(func(v view) {
			for end := min(n+atOnce, v.Jobs()+1); n < end; n++ {
				j, _ := v.Job(n)
				if j.Of != 0 { // it is counted with the job that it checks
					continue
				}
				k := key{clock(cmp.Or(j.Finished, now), "2006-01"), j.Project}
				u := v.usageOf(n, now)
				u.Month = k.month
				u.Add(sums[k])
				sums[k] = u
			}
			more = n <= v.Jobs()
		})
	}
	all := slices.AppendSeq([]protocol.Usage{}, maps.Values(sums))
	slices.SortFunc(all, func(a, b protocol.Usage) int {
		return cmp.Or(cmp.Compare(a.Month, b.Month), cmp.Compare(a.Project, b.Project))
	})
	return all, nil
}

func (v view) usageOf(n task.JobNumber, now task.Millis) protocol.Usage {
	j, _ := v.Job(n)
	account, counted := v.Account(j.Account), v.Shares.Counted(n)
	u := protocol.Usage{
		Account: account.Key, Name: account.Name, Project: v.Project(j.Project).Name, Jobs: 1, Work: counted.Credit, Transfer: counted.Transfer(),
	}
	if v.Forgotten(n) {
		return u
	}
	if u.Disk = j.Stored; v.NeedsInputs(n, v.ServiceTime(now)-state.UnusedKept) {
		u.Disk += counted.Inputs
	}
	if !j.Measured() {
		u.Unmeasured = 1
	}
	return u
}
