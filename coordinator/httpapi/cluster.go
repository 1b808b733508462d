package httpapi

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

func (s *Server) serveCluster(w http.ResponseWriter, r *http.Request) {
	if err := s.cfg.Members.NotYet(); err != nil {
		// Without a code: whoever looks for a cluster at this address waits, and gives up at a refusal.
		w.Header().Set("Retry-After", "1")
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusServiceUnavailable)
		_ = json.NewEncoder(w).Encode(map[string]string{"error": protocol.AsError(err).Text}) // see sendJSON
		return
	}
	s.send(w, r, s.clusterView())
}

func (s *Server) clusterView() protocol.ClusterView {
	v := protocol.ClusterView{
		Cluster: s.cfg.Cluster, Protocol: protocol.Version, Node: s.cfg.Name, Leader: s.cfg.Node.Leader(), Time: s.cfg.Node.Now(),
		Fingerprint: s.cfg.Fingerprint,
	}
	s.view(func(st view) {
		if st.Cluster().ID.IsZero() { // it knows no time to open a session with: callers ask another
			v.Cluster = task.ClusterID{}
		}
		v.Version, v.Anyone, v.Hosts = st.Version(), st.Cluster().Anyone, st.HostCount()
		v.MinClient = st.Cluster().MinClient
		v.Members, v.Jobs, v.NewestMeter = st.members(), st.jobCounts(), st.newestMeter()
	})
	return v
}

func (v view) members() []protocol.Member {
	out := []protocol.Member{}
	v.Members.All(func(m *state.Member) {
		if !m.Joining { // it has nothing yet that anyone could want
			out = append(out, protocol.Member{Node: m.Node, URL: m.URL})
		}
	})
	return out
}

func (v view) jobCounts() (c protocol.JobCounts) {
	counts := map[state.JobState]*int{state.JobRunning: &c.Running, state.JobDone: &c.Done, state.JobCancelled: &c.Cancelled, state.JobStopped: &c.Cancelled}
	v.eachShown(func(_ task.ProjectID, is state.JobState) { *counts[is]++ })
	return c
}

// eachShown calls fn for each job that stands alone, and for each chain.
func (v view) eachShown(fn func(task.ProjectID, state.JobState)) {
	for n := task.JobNumber(1); n <= v.Jobs(); n++ {
		if j, _ := v.Job(n); v.standsAlone(n) {
			fn(j.Project, j.State)
		}
	}
	for n := range v.Chains.Len() {
		fn(v.Chains.At(n).Project, v.Chains.At(n).State)
	}
}

const freshFor = time.Second // how long what was made for one reader is good enough for all others

// recent keeps what was made last, so that a crowd costs no more than one reader a second.
type recent[T any] struct {
	mu    sync.Mutex
	made  time.Time
	value T
}

func (r *recent[T]) get(fn func() T) T { return r.getUnless(func(T) bool { return false }, fn) }

func (r *recent[T]) getUnless(outdated func(T) bool, fn func() T) T {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.made.IsZero() || time.Since(r.made) >= freshFor || outdated(r.value) {
		r.value, r.made = fn(), time.Now()
	}
	return r.value
}

const maxRunningShown = 100 // bounds how many jobs an overview tells of

func (s *Server) overview() protocol.OverviewView {
	return s.latest.get(func() protocol.OverviewView {
		now := s.cfg.Node.Now()
		o := protocol.OverviewView{Node: s.cfg.Name, Leader: s.cfg.Node.Leader(), Running: []protocol.RunningView{}}
		s.view(func(v view) {
			o.Time = v.Cluster().Now
			o.Jobs, o.Fleet, o.Tasks = v.jobCounts(), v.fleet(now), v.taskCounts()
			v.Projects(func(_ task.ProjectID, p *state.Project) { o.Credit -= p.Spent })
			o.Entries, _ = v.Log.Tree()
			o.Energy = v.energy()
			for _, n := range slices.Backward(v.Chains.Running()) {
				if chain := v.chainRow(n); len(o.Running) < maxRunningShown/2 {
					o.Running = append(o.Running, protocol.RunningView{Job: chain.Job, Levels: []protocol.LevelCount{chain.Chain.Progress()}})
				}
			}
			active := v.ActiveJobs()
			for i := len(active) - 1; i >= 0 && len(o.Running) < maxRunningShown; i-- {
				if j, _ := v.Job(active[i]); j.Of == 0 {
					o.Running = append(o.Running, v.running(j))
				}
			}
		})
		return o
	})
}

// energy is what ended jobs took. That of running ones would tell how many results came, and so whether they differ
// (T3).
func (v view) energy() *protocol.Energy {
	var took protocol.Electricity
	for n := task.JobNumber(1); n <= v.Jobs(); n++ {
		if j, _ := v.Job(n); j.State != state.JobRunning && j.Of == 0 {
			took.Add(v.Shares.Electricity(n))
		}
	}
	return took.Energy()
}

func (v view) running(j *state.Job) protocol.RunningView {
	r := protocol.RunningView{Job: j.ID}
	for _, id := range j.Stages {
		st := v.Stage(id)
		r.Levels = append(r.Levels, protocol.LevelCount{Tasks: st.Count, Begun: st.Begun(), Released: v.Released(id)})
	}
	return r
}

func (v view) fleet(now task.Millis) protocol.FleetView {
	hosts, online := v.Registry.HostCounts(), v.Registry.Online(now)
	return protocol.FleetView{Machines: hosts.Enrolled, Retired: hosts.Enrolled - hosts.Active, Active: online.Hosts, Cores: online.Cores}
}

// taskCounts leaves out the attempts: their number tells whether results differ (T3).
func (v view) taskCounts() (c protocol.TaskCounts) {
	for _, n := range v.ActiveJobs() {
		id := v.CurrentStage(n)
		st := v.Stage(id)
		c.Begun += st.Begun() - min(st.Begun(), v.Released(id))
		c.Untouched += st.Count - st.Begun()
	}
	return c
}

func (v view) projectViews() []protocol.ProjectView {
	projects := []protocol.ProjectView{}
	v.Projects(func(id task.ProjectID, _ *state.Project) { projects = append(projects, v.project(id).ProjectView) })
	return projects
}

const (
	// liveEvery is how often viewers are told what has changed.
	liveEvery = 2 * time.Second
	// liveSilence is after how many checks without a change something is sent all the same, to find dead connections.
	liveSilence = 10
	// maxViewers bounds who watches at once: volunteers need connections, too.
	maxViewers = 4096
)

// feed tells many viewers what one goroutine makes, encoded once. Slow viewers skip events.
type feed struct {
	make func() []byte // what stands now; the same bytes while nothing has changed

	mu      sync.Mutex
	viewers int
	came    chan struct{} // holds one when somebody has come
	event   []byte        // the latest; nil: none that is new enough for who comes now
	next    chan struct{} // closed when there is another one, or none any more
	silent  int           // how often nothing has changed since
	ended   bool
}

func newFeed(fn func() []byte) *feed {
	return &feed{make: fn, came: make(chan struct{}, 1), next: make(chan struct{})}
}

// run feeds viewers until ctx ends. While there are none it does nothing.
func (f *feed) run(ctx context.Context) error {
	defer f.end()
	for {
		pause := f.came
		var tick <-chan time.Time
		if f.watched() {
			f.send(f.make())
			pause, tick = nil, time.After(liveEvery)
		}
		select {
		case <-pause:
		case <-tick:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (f *feed) watched() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.viewers > 0
}

func (f *feed) send(event []byte) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.silent++; bytes.Equal(event, f.event) && f.silent < liveSilence {
		return
	}
	f.event, f.silent = event, 0
	close(f.next)
	f.next = make(chan struct{})
}

func (f *feed) end() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.ended = true
	close(f.next)
}

func (f *feed) join() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.ended || f.viewers >= maxViewers {
		return false
	}
	if f.viewers++; f.viewers == 1 {
		f.event = nil // it may be old
		select {
		case f.came <- struct{}{}:
		default:
		}
	}
	return true
}

func (f *feed) leave() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.viewers--
}

func (f *feed) latest() (event []byte, next <-chan struct{}, ended bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.event, f.next, f.ended
}

func (f *feed) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !f.join() {
		w.Header().Set("Retry-After", "60")
		http.Error(w, "too many watch already; what stands now is at "+protocol.PathOverview, http.StatusServiceUnavailable)
		return
	}
	defer f.leave()
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Accel-Buffering", "no") // a proxy before us passes events on as they come
	c := http.NewResponseController(w)
	out := &movingAnswer{w: w, c: c}
	for {
		event, next, ended := f.latest()
		if ended {
			return
		}
		if event != nil {
			if _, err := out.Write(event); err != nil || c.Flush() != nil {
				return
			}
		}
		select {
		case <-next:
		case <-r.Context().Done():
			return
		}
	}
}

func (s *Server) event() []byte {
	if s.cfg.Members.NotYet() != nil {
		return []byte(":\n\n") // a comment: pages keep the numbers that they have
	}
	b, err := json.Marshal(s.overview())
	if err != nil {
		panic(err) // it has numbers and names alone
	}
	return append(append([]byte("data: "), b...), "\n\n"...)
}

// Run tells who watches what changes, until ctx ends.
func (s *Server) Run(ctx context.Context) error { return s.feed.run(ctx) }
