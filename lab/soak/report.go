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
)

// maxProblems bounds the problems that are listed: one cause can make thousands.
const maxProblems = 20

// Report holds the figures of a soak test. It is the last line of --json.
type Report struct {
	OK      bool    `json:"ok"`
	Seed    uint64  `json:"seed"`
	Seconds float64 `json:"seconds"`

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

	Faults          map[faultKind]int `json:"faults"`
	LeaderFaults    map[faultKind]int `json:"leader_faults"` // those of Faults that hit the leader
	Restarts        int               `json:"restarts"`
	LongestOutage   float64           `json:"longest_outage_s"`   // without an accepted result, as simulated hosts saw it
	SlowestStop     float64           `json:"slowest_stop_s"`     // from SIGTERM to the exit
	SlowestRecovery float64           `json:"slowest_recovery_s"` // from the end of a fault until the victim had caught up
	Upgrade         UpgradeReport     `json:"upgrade,omitzero"`

	Lost          int  `json:"lost"`
	CreditedTwice int  `json:"credited_twice"`
	StatesEqual   bool `json:"states_equal"`

	IdleLeader   Resources    `json:"idle_leader"` // before the load
	IdleFollower Resources    `json:"idle_follower"`
	Growth       Growth       `json:"growth"`
	Nodes        []NodeReport `json:"nodes"`

	Problems []string `json:"problems,omitempty"`
	Logs     string   `json:"logs,omitempty"` // the directory that has them, after a failure
}

// UpgradeReport describes the rolling upgrade.
type UpgradeReport struct {
	From   uint16 `json:"from_version"`
	To     uint16 `json:"to_version"`
	Killed int    `json:"killed"` // old coordinators that ignored SIGTERM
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

func newReport(seed uint64) Report {
	return Report{Seed: seed, Jobs: map[string]int{}, Results: map[string]int{}, Faults: map[faultKind]int{}, LeaderFaults: map[faultKind]int{}}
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
		if k.kind != hangingDisk || hangingDisks {
			counts["fault "+string(k.kind)] = r.Faults[k.kind]
		}
	}
	maps.DeleteFunc(counts, func(_ string, n int) bool { return n > 0 })
	return slices.Sorted(maps.Keys(counts))
}

// Print writes the report, as text or as JSON.
func (r *Report) Print(a *terminal.Terminal) {
	a.Print(r)
	a.Say("")
	var results, faults []string
	for _, project := range slices.Sorted(maps.Keys(r.Results)) {
		results = append(results, fmt.Sprintf("%s %d", project, r.Results[project]))
	}
	for _, k := range faultKinds {
		text := fmt.Sprintf("%s %d", strings.ReplaceAll(string(k.kind), "_", " "), r.Faults[k.kind])
		if n := r.LeaderFaults[k.kind]; n > 0 {
			text += fmt.Sprintf(" (leader: %d)", n)
		}
		faults = append(faults, text)
	}
	a.Item("results", "%d in %s: %s", total(r.Results), terminal.Plural(total(r.Jobs), "job"), strings.Join(results, ", "))
	a.Item("uploads", "%d of 100 kB and %d of other sizes by simulated hosts, %d by BOINC clients", r.BurstUploads, r.Uploads-r.BurstUploads, r.BOINCUploads)
	a.Item("traffic", "%s fetched and compared, %d BOINC requests, %d pages", quantity.BytesText(r.FetchedBytes), r.BOINCRequests, r.Pages)
	a.Item("operation", "%s rejected, %s, %s forgotten, %s checked, %s repeated", terminal.Plural(r.LiesRejected, "lie"), terminal.Plural(r.Bans, "ban"),
		terminal.Plural(r.Forgotten, "job"), terminal.Plural(r.Backups, "backup"), terminal.Plural(r.RepeatedCommands, "command"))
	if u := r.Upgrade; u.To > 0 {
		a.Item("upgrade", "from cluster version %d to %d; %s had to be killed", u.From, u.To, terminal.Plural(u.Killed, "old coordinator"))
	}
	a.Item("faults", "%s; %s", strings.Join(faults, ", "), terminal.Plural(r.Restarts, "restart"))
	a.Item("longest", "%.1f s without an accepted result, %.1f s to stop, %.1f s to catch up", r.LongestOutage, r.SlowestStop, r.SlowestRecovery)
	a.Item("promises", "%d results lost, %d credited twice, states %s", r.Lost, r.CreditedTwice, map[bool]string{true: "equal", false: "not shown to be equal"}[r.StatesEqual])
	a.Say("")
	r.printResources(a)
	a.Say("")
	for _, text := range r.Problems {
		a.Say("PROBLEM: %s", text)
	}
	if r.OK {
		a.Say("The soak test passed after %s (seed %d).", durationText(r.Seconds), r.Seed)
	} else {
		a.Say("The soak test FAILED after %s (seed %d).", durationText(r.Seconds), r.Seed)
	}
	if r.Logs != "" {
		a.Say("The logs are in %s", r.Logs)
	}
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

// say prints a line of progress, after the time since the start.
func (s *soak) say(format string, args ...any) {
	elapsed := int(time.Since(s.began).Seconds())
	s.out.Say("%3d:%02d  %s", elapsed/60, elapsed%60, fmt.Sprintf(format, args...))
}

// problem records a broken promise. The test continues.
func (s *soak) problem(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	s.count(func(r *Report) {
		if len(r.Problems) < maxProblems && s.out.Context.Err() == nil { // after an interrupt everything fails
			r.Problems = append(r.Problems, text)
			s.say("PROBLEM: %s", text)
		}
	})
}

func (s *soak) showProgress(ctx context.Context) error {
	for s.rest(ctx, time.Minute) {
		s.count(func(r *Report) {
			s.say("So far: %d uploads of 100 kB; checked %d results (%s) in %s",
				r.BurstUploads, total(r.Results), quantity.BytesText(r.FetchedBytes), terminal.Plural(total(r.Jobs), "job"))
		})
	}
	return nil
}
