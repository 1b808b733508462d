package soak

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/lab/faults"
)

// Report holds the figures of a soak test. It is the last line of --json.
type Report struct {
	*faults.Report

	Jobs          map[string]int `json:"jobs"`             // checked, by project
	Results       map[string]int `json:"results"`          // acknowledged and audited, by project
	BurstUploads  int            `json:"uploads_of_100kb"` // by simulated hosts, in bursts
	BOINCRequests int            `json:"boinc_requests"`
	BOINCUploads  int            `json:"boinc_uploads"`
	Pages         int            `json:"pages"`
	LiesRejected  int            `json:"lies_rejected"`
	Bans          int            `json:"bans"`
	Forgotten     int            `json:"jobs_forgotten"`
	Backups       int            `json:"backups"`

	LongestOutage float64 `json:"longest_outage_s"` // without an accepted result, as simulated hosts saw it

	IdleLeader   Resources    `json:"idle_leader"` // before the load
	IdleFollower Resources    `json:"idle_follower"`
	Growth       Growth       `json:"growth"`
	Nodes        []NodeReport `json:"nodes"`
}

// NodeReport holds the figures of one coordinator.
type NodeReport struct {
	Name            string    `json:"name"`
	Leads           bool      `json:"leads"` // at the end
	End             Resources `json:"end"`   // zero if the test ended early
	Limit           Resources `json:"limit"` // for End
	PeakDescriptors int       `json:"peak_descriptors"`
}

func newReport(shared *faults.Report) Report {
	return Report{Report: shared, Jobs: map[string]int{}, Results: map[string]int{}}
}

// missing returns the activities and faults that never happened.
func (r *Report) missing(workloads []workload, hangingDisks bool) []string {
	counts := map[string]int{
		"upload of 100 kB": r.BurstUploads, "BOINC request": r.BOINCRequests, "BOINC upload": r.BOINCUploads, "page that was read": r.Pages,
		"rejected lie": r.LiesRejected, "ban": r.Bans, "forgotten job": r.Forgotten, "backup": r.Backups,
	}
	for _, w := range workloads {
		counts["result in the project "+w.project] = r.Results[w.project]
	}
	for _, k := range faultKinds {
		if k.kind != faults.HangingDisk || hangingDisks {
			counts["fault "+string(k.kind)] = r.Faults[k.kind]
		}
	}
	maps.DeleteFunc(counts, func(_ string, n int) bool { return n > 0 })
	return slices.Sorted(maps.Keys(counts))
}

// print describes the load and the resources.
func (r *Report) print(a *terminal.Terminal) {
	for _, project := range slices.Sorted(maps.Keys(r.Results)) {
		a.Item(project, "%d results in %s", r.Results[project], terminal.Plural(r.Jobs[project], "job"))
	}
	a.Item("traffic", "%d uploads of 100 kB, %d BOINC requests, %d BOINC uploads, %d pages", r.BurstUploads, r.BOINCRequests, r.BOINCUploads, r.Pages)
	a.Item("operation", "lies rejected: %d, bans: %d, jobs forgotten: %d, backups checked: %d", r.LiesRejected, r.Bans, r.Forgotten, r.Backups)
	a.Item("outage", "at most %.1f s without an accepted result", r.LongestOutage)
	a.Item("before", "the leader had %s; a follower had %s", r.IdleLeader, r.IdleFollower)
	for _, n := range r.Nodes {
		a.Item(n.Name, "ends with %s; the limits are %s; at its peak it had %d descriptors", n.End, n.Limit, n.PeakDescriptors)
	}
}

func total[K comparable](counts map[K]int) (sum int) {
	for _, n := range counts {
		sum += n
	}
	return sum
}

// count updates the report from any goroutine.
func (s *soak) count(update func(*Report)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	update(&s.report)
}

func (s *soak) showProgress(ctx context.Context) error {
	for s.rest(ctx, time.Minute) {
		s.count(func(r *Report) {
			s.Say("So far: %d uploads of 100 kB; checked %d results in %s", r.BurstUploads, total(r.Results), terminal.Plural(total(r.Jobs), "job"))
		})
	}
	return nil
}
