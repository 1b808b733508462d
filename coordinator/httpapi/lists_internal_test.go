package httpapi

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/web"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// leader is a node that leads, and knows how long somebody kept its state to himself.
type leader struct {
	Node
	mu      sync.Mutex
	state   *state.State
	numbers map[task.Key]uint64
	longest time.Duration
}

func (l *leader) View(fn func(*state.State)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	began := time.Now()
	fn(l.state)
	l.longest = max(l.longest, time.Since(began))
}

func (l *leader) Now() task.Millis             { return l.state.Cluster().Now }
func (l *leader) Serving() bool                { return true }
func (l *leader) Verify(context.Context) error { return nil }

// idle gives nothing to anybody.
type idle struct{ Dispatcher }

func (idle) Aside() bool { return false }

// leading is a server whose cluster has so many hosts, each of an account of its own, and jobs.
func leading(t testing.TB, hosts, jobs int) (*Server, *leader) {
	l := &leader{state: state.New(), numbers: map[task.Key]uint64{}}
	owner := numbered(1 << 40)
	l.apply(t, &state.InitCluster{ID: task.ClusterID{1}, Secret: []byte("secret"), Operator: owner, Anyone: true})
	l.apply(t, &state.CreateProject{Request: l.request(owner), Name: "science"})
	l.apply(t, &state.Publish{Request: l.request(owner), Project: "science", App: "app", Program: task.Sum(nil), Meter: 1})
	for range jobs {
		l.apply(t, &state.SubmitJob{Request: l.request(owner), Project: "science", Spec: protocol.EncodeSpec(&task.JobSpec{
			Program: task.Sum(nil), Meter: 1, Args: []string{"{from}"},
			Split:  task.Split{Kind: task.SplitRange, Range: task.Range{To: 1000, Step: 1}},
			Check:  task.Check{Replicate: 2, MaxAttempts: 8},
			Limits: task.Limits{Work: 1e9, Memory: 1 << 30, Output: 1 << 10, Wall: 60_000, Deadline: 3_600_000},
		})})
	}
	for i := range hosts {
		l.enrol(t, i, protocol.HostFacts{OS: "linux", Memory: 2 << 30})
	}
	return New(Config{Node: l, Dispatch: idle{}, Refused: func(protocol.Code) {}}), l
}

func numbered(n uint64) (k task.Key) {
	binary.BigEndian.PutUint64(k[:], n)
	k[31] = 'k'
	return k
}

func (l *leader) enrol(t testing.TB, i int, f protocol.HostFacts) {
	l.apply(t, &state.Enrol{Request: l.request(numbered(uint64(2 * i))), Account: numbered(uint64(2*i + 1)), HostName: "host", Facts: f})
}

func (l *leader) request(k task.Key) state.Request {
	l.numbers[k]++
	return state.Request{Key: k, Session: 1, Opened: 1, Number: l.numbers[k]}
}

func (l *leader) apply(t testing.TB, c state.Command) {
	t.Helper()
	if r := l.state.Apply(1, []state.Command{c}); r[0].Answer.Error != nil {
		t.Fatalf("%T: %v", c, r[0].Answer.Error)
	}
}

func read[T any](t testing.TB, s *Server, path string) (v T) {
	t.Helper()
	w := httptest.NewRecorder()
	s.ServeHTTP(w, httptest.NewRequest("GET", path, nil))
	if err := json.Unmarshal(w.Body.Bytes(), &v); err != nil || w.Code != 200 {
		t.Fatalf("%s: %d, %v", path, w.Code, err)
	}
	return v
}

// A list of jobs says of each what it waits for, and goes through the hosts once for all of them,
// not for each: that held up the leader for seconds.
func TestListsCountHostsOnce(t *testing.T) {
	s, l := leading(t, 3, 5)
	waitFor := func(want string) {
		t.Helper()
		jobs := read[[]protocol.JobView](t, s, protocol.PathJobs)
		if len(jobs) != 5 {
			t.Errorf("%d jobs are listed, want 5", len(jobs))
		}
		for _, j := range append(jobs, read[protocol.JobView](t, s, protocol.JobPath(jobs[0].Job))) {
			if !strings.Contains(j.WaitsFor, want) {
				t.Errorf("a job waits for %q, want %q", j.WaitsFor, want)
			}
		}
	}
	waitFor("runs and allows the project science")

	// What was counted is believed: nobody looks at the three hosts again.
	s.counted.value, s.counted.made = &census{hosts: 3}, time.Now().Add(time.Hour)
	waitFor("No volunteer has joined")

	l.enrol(t, 3, protocol.HostFacts{OS: "linux"})
	waitFor("runs and allows the project science")
}

// A link to /give keeps its project chosen, however many came after it.
func TestLinksOutlastTheListOfProjects(t *testing.T) {
	s, l := leading(t, 0, 0)
	s.cfg.ServerPin = func() task.Digest { return task.Digest{} }
	for n := range maxProjects {
		l.apply(t, &state.CreateProject{Request: l.request(numbered(1 << 40)), Name: fmt.Sprint("later-", n)})
	}
	for name, want := range map[string]struct {
		unknown bool
		listed  int
	}{"science": {listed: maxProjects + 1}, "later-0": {listed: maxProjects}, "none": {unknown: true, listed: maxProjects}} {
		page, err := s.givePage(httptest.NewRequest("GET", "/give?project="+name, nil), web.Top{})
		if err != nil {
			t.Fatal(err)
		}
		if got := page.(web.Give).Tab; got.Unknown() != want.unknown || len(got.Projects) != want.listed {
			t.Errorf("%s: unknown %v, %d listed, want %+v", name, got.Unknown(), len(got.Projects), want)
		}
	}
}

// A census says what one gets by looking at each host.
func TestCensus(t *testing.T) {
	s, l := leading(t, 0, 0)
	if c := s.census(); c.roomy(0) != 0 || c.below(1) != 0 {
		t.Errorf("without hosts there are %+v", c)
	}
	linux, mac := task.Platform{OS: "linux", Arch: "amd64"}, task.Platform{OS: "darwin", Arch: "arm64"}
	for i := range 2*atOnce + 1 { // more than are read at a time
		f := protocol.HostFacts{OS: linux.OS, Arch: linux.Arch, CPU: fmt.Sprint("amd64-v", i%3), Memory: uint64(i)}
		if i%3 == 2 {
			f = protocol.HostFacts{OS: mac.OS, Arch: mac.Arch, Memory: uint64(i)}
		}
		l.enrol(t, i, f)
	}
	c := s.census()
	if c.hosts != 513 || len(c.accounts) != 513 || c.alike[linux] != 171 || c.alike[mac] != 171 {
		t.Errorf("counted %d hosts of %d accounts, and %v alike", c.hosts, len(c.accounts), c.alike)
	}
	// The host that offers 0 does not say what it has, and may have enough.
	if got := c.roomy(500); got != 14 {
		t.Errorf("%d accounts offer 500 bytes, want 14", got)
	}
	if got := c.below(500); got != 499 {
		t.Errorf("below 500 bytes the most is %d", got)
	}
}

// What lists cost that anybody may ask for, and for how long at a time they keep entries from
// being applied.
func BenchmarkLists(b *testing.B) {
	for _, size := range []struct{ hosts, jobs int }{{5000, 300}, {20_000, 1000}} {
		s, l := leading(b, size.hosts, size.jobs)
		for _, path := range []string{protocol.PathJobs, protocol.PathHosts, protocol.PathQuote + "science/1000/1000/1"} {
			b.Run(fmt.Sprintf("hosts=%d/jobs=%d%s", size.hosts, size.jobs, path), func(b *testing.B) {
				l.longest = 0
				for b.Loop() {
					s.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("GET", path, nil))
				}
				b.ReportMetric(float64(l.longest.Microseconds()), "µs-locked")
			})
		}
	}
}

// counting is a leader that counts the views that readers take. A scan takes one for each atOnce records.
type counting struct {
	*leader
	views int
}

func (c *counting) View(fn func(*state.State)) {
	c.views++
	c.leader.View(fn)
}

func TestReadingsDoNotScanHosts(t *testing.T) {
	cost := func(hosts int) (views int, allocations float64) {
		s, l := leading(t, hosts, 1)
		node := &counting{leader: l}
		s.cfg.Node = node
		allocations = testing.AllocsPerRun(1, func() {
			s.count(hosts)
			s.everybody()
			s.shownHosts(task.Key{}, false)
		})
		return node.views, allocations
	}
	views, allocations := cost(100)
	if v, a := cost(5000); v != views || a > 2*allocations {
		t.Errorf("with 5,000 hosts: %d views and %.0f allocations; with 100: %d and %.0f", v, a, views, allocations)
	}
}

func TestRetiredHostsLeaveTheLists(t *testing.T) {
	const hosts = atOnce + 2 // more than are read at a time
	s, l := leading(t, hosts, 0)
	for i := range uint64(hosts - 1) {
		l.apply(t, &state.Appear{Request: l.request(numbered(2*i + 1)), Name: fmt.Sprint("volunteer ", i)})
	}
	if got := read[[]protocol.HostView](t, s, protocol.PathHosts); len(got) != hosts-1 {
		t.Errorf("%d hosts are listed, want %d", len(got), hosts-1)
	}
	l.state.Apply(2*state.RetiredAfter, nil)
	back, gone := numbered(0), numbered(2)
	l.apply(t, &state.Exchange{Request: l.request(back)})

	if got := read[[]protocol.HostView](t, s, protocol.PathHosts); len(got) != 1 || got[0].Host != back || got[0].Retired {
		t.Errorf("the hosts are %+v, want the one that came back", got)
	}
	if got := read[[]protocol.HostView](t, s, protocol.PathHosts+"?retired=1"); len(got) != hosts-1 || !got[1].Retired {
		t.Errorf("%d hosts are listed with the retired ones, want %d", len(got), hosts-1)
	}
	if got := read[protocol.HostView](t, s, protocol.PathHosts+"/"+gone.String()); !got.Retired {
		t.Errorf("a retired host is shown as %+v", got)
	}
	if got, want := (view{State: l.state}).fleet(l.Now()), (protocol.FleetView{Machines: hosts, Retired: hosts - 1, Active: 1}); got != want {
		t.Errorf("the fleet is %+v, want %+v", got, want)
	}
	if p, systems := s.everybody(); len(p.Accounts) != hosts-1 || p.Unlisted != 0 || len(systems) != 1 || systems[0].Machines != 1 {
		t.Errorf("%d accounts are listed, %d are not, and their systems are %+v", len(p.Accounts), p.Unlisted, systems)
	}
	if got := len(s.census().accounts); got != 1 {
		t.Errorf("jobs count on %d accounts, want 1", got)
	}
}
