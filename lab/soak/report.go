package soak

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/lab/faults"
)

// Report holds the figures of a soak test. It is the last line of --json.
type Report struct {
	*faults.Report

	Jobs             map[string]int `json:"jobs"`    // checked, by project
	Results          map[string]int `json:"results"` // acknowledged and audited, by project
	FetchedBytes     int64          `json:"fetched_bytes"`
	Uploads          int            `json:"simulated_uploads"`
	BurstUploads     int            `json:"uploads_of_100kb"` // those of Uploads that were part of a burst
	BOINCRequests    int            `json:"boinc_requests"`
	BOINCUploads     int            `json:"boinc_uploads"`
	Pages            int            `json:"pages"`
	LiesRejected     int            `json:"lies_rejected"`
	Bans             int            `json:"bans"`
	Forgotten        int            `json:"jobs_forgotten"`
	Backups          int            `json:"backups"`
	RepeatedCommands int            `json:"repeated_commands"` // fetches and backups that a fault interrupted

	LongestOutage float64       `json:"longest_outage_s"` // without an accepted result, as simulated hosts saw it
	Upgrade       UpgradeReport `json:"upgrade,omitzero"`

	IdleLeader   Resources    `json:"idle_leader"` // before the load
	IdleFollower Resources    `json:"idle_follower"`
	Growth       Growth       `json:"growth"`
	Nodes        []NodeReport `json:"nodes"`
}

// UpgradeReport describes the rolling upgrade.
type UpgradeReport struct {
	From uint16 `json:"from_version"`
	To   uint16 `json:"to_version"`
}

// NodeReport holds the figures of one coordinator.
type NodeReport struct {
	Name            string    `json:"name"`
	Leads           bool      `json:"leads"`    // at the end
	Uptime          float64   `json:"uptime_s"` // of its last process
	End             Resources `json:"end"`      // zero if the test ended early
	Limit           Resources `json:"limit"`    // for End
	PeakDescriptors int       `json:"peak_descriptors"`
	DataBytes       int64     `json:"data_bytes"`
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
	var results []string
	for _, project := range slices.Sorted(maps.Keys(r.Results)) {
		results = append(results, fmt.Sprintf("%s %d", project, r.Results[project]))
	}
	a.Item("results", "%d in %s: %s", total(r.Results), terminal.Plural(total(r.Jobs), "job"), strings.Join(results, ", "))
	a.Item("uploads", "%d of 100 kB and %d of other sizes by simulated hosts, %d by BOINC clients", r.BurstUploads, r.Uploads-r.BurstUploads, r.BOINCUploads)
	a.Item("traffic", "%s fetched and compared, %d BOINC requests, %d pages", quantity.BytesText(r.FetchedBytes), r.BOINCRequests, r.Pages)
	a.Item("operation", "%s rejected, %s, %s forgotten, %s checked, %s repeated", terminal.Plural(r.LiesRejected, "lie"), terminal.Plural(r.Bans, "ban"),
		terminal.Plural(r.Forgotten, "job"), terminal.Plural(r.Backups, "backup"), terminal.Plural(r.RepeatedCommands, "command"))
	if u := r.Upgrade; u.To > 0 {
		a.Item("upgrade", "from cluster version %d to %d", u.From, u.To)
	}
	a.Item("outage", "at most %.1f s without an accepted result", r.LongestOutage)
	a.Say("")
	r.printResources(a)
	a.Say("")
}

func (r *Report) printResources(a *terminal.Terminal) {
	row := func(name string, x Resources, more ...string) []string {
		return append([]string{name, fmt.Sprint(x.Goroutines), fmt.Sprint(x.Descriptors), quantity.BytesText(x.Caches), quantity.BytesText(x.Heap)}, more...)
	}
	rows := [][]string{row("before: leader", r.IdleLeader, "", "", "", ""), row("before: follower", r.IdleFollower, "", "", "", "")}
	for _, n := range r.Nodes {
		name, peak := "after: "+n.Name, fmt.Sprint(n.PeakDescriptors)
		if n.Leads {
			name += ", leader"
		}
		if n.End == (Resources{}) {
			rows = append(rows, []string{name, "-", "-", "-", "-", "-", peak, "-", "-"})
		} else {
			rows = append(rows, row(name, n.End, quantity.BytesText(n.Limit.Heap), peak, durationText(n.Uptime), quantity.BytesText(n.DataBytes)))
		}
	}
	a.Table([]string{"", "GOROUTINES", "DESCRIPTORS", "CACHES", "OTHER HEAP", "ITS LIMIT", "PEAK DESCR.", "UPTIME", "DATA"}, rows)
}

func total[K comparable](counts map[K]int) (sum int) {
	for _, n := range counts {
		sum += n
	}
	return sum
}

func seconds(d time.Duration) float64 { return terminal.Round(d.Seconds(), 1) }

func durationText(seconds float64) string {
	return quantity.DurationText(time.Duration(seconds * float64(time.Second)))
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
			s.Say("So far: %d uploads of 100 kB; checked %d results (%s) in %s",
				r.BurstUploads, total(r.Results), quantity.BytesText(r.FetchedBytes), terminal.Plural(total(r.Jobs), "job"))
		})
	}
	return nil
}
