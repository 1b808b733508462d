package steer

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/diary"
	"github.com/sheafgrid/sheaf/addons/desktop/rules"
	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/examples"
	"github.com/sheafgrid/sheaf/internal/integrity/publiclog"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// commons is a set of real clusters in simulated time, and the network through which volunteers reach them.
type commons struct {
	*testing.T
	hubs       []*hub
	volunteers []*lentMachine
}

type hub struct {
	*coordinatortest.Cluster
	address  string
	projects int
	stubs    map[string]http.HandlerFunc // they answer for their paths; set before volunteers start

	mu       sync.Mutex
	cut      bool
	list     []byte           // if set, it replaces the signed partner list
	old      bool             // it has no partner list; set before volunteers start
	requests int              // signed ones
	lenders  []task.ClusterID // of each enrolment; zero for a direct one
}

// inCommons runs a test with the clusters "home" and "away".
func inCommons(t *testing.T, test func(w *commons, home, away *hub)) {
	synctest.Test(t, func(t *testing.T) {
		w := &commons{T: t}
		defer func() {
			for _, v := range w.volunteers {
				v.stop()
			}
			for _, h := range w.hubs {
				h.Stop()
			}
		}()
		test(w, w.hub("home"), w.hub("away"))
	})
}

// hub starts a cluster. It must be called before any volunteer starts.
func (w *commons) hub(name string) *hub {
	h := &hub{Cluster: coordinatortest.NewNamed(w.T, name, 1)}
	h.address, w.hubs = control.PartnerAddress(h.Ref().URLs[0]), append(w.hubs, h)
	return h
}

func (w *commons) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *commons) RoundTrip(r *http.Request) (*http.Response, error) {
	for _, h := range w.hubs {
		if h.address == r.URL.Host {
			return h.roundTrip(r)
		}
	}
	return nil, errors.New("no such host")
}

func (h *hub) locked(do func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	do()
}

func (h *hub) roundTrip(r *http.Request) (*http.Response, error) {
	var cut bool
	var list string
	h.locked(func() { cut, list = h.cut, string(h.list) })
	switch {
	case cut:
		return nil, errors.New("connection refused")
	case h.stubs[r.URL.Path] != nil:
		answer := httptest.NewRecorder()
		answer.Header().Set("Content-Type", "application/json")
		h.stubs[r.URL.Path](answer, r)
		return answer.Result(), nil
	case h.old && r.URL.Path == protocol.PathSignedPartners:
		answer := httptest.NewRecorder()
		http.NotFound(answer, r)
		return answer.Result(), nil
	case list != "" && r.URL.Path == protocol.PathSignedPartners:
		return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(list)), ContentLength: -1}, nil
	case r.URL.Path == protocol.PathRequests:
		frame, _ := io.ReadAll(r.Body)
		r.Body = io.NopCloser(strings.NewReader(string(frame)))
		h.locked(func() { h.record(frame) })
	}
	r = r.Clone(r.Context())
	r.URL.Host = control.PartnerAddress(h.Nodes[0].URL) // a hub may be a second address of its cluster
	return h.Client().Transport.RoundTrip(r)
}

func (h *hub) record(frame []byte) {
	h.requests++
	var enrol protocol.Enrol
	e, err := protocol.ReadEnvelope(frame, h.ID())
	if err != nil || e.Purpose != protocol.PurposeEnrol || e.Decode(&enrol) != nil {
		return
	}
	var lender task.ClusterID
	if list, err := publiclog.OpenPartners(enrol.Referral); err == nil {
		lender = list.Cluster.ID
	}
	h.lenders = append(h.lenders, lender)
}

func (h *hub) seen() (requests int, lenders []task.ClusterID) {
	h.locked(func() { requests, lenders = h.requests, h.lenders })
	return requests, lenders
}

// submit starts a job in a new project: project-1, then project-2, and so on. It returns whether the job has ended.
func (w *commons) submit(h *hub, tasks int64, each time.Duration) (done func() bool) {
	program, err := fs.ReadFile(examples.Files(), "primes/count.wasm")
	w.must(err)
	h.projects++
	id := h.NewPublisher(h.projects, program).Submit(&task.JobSpec{
		Name: "test", Program: task.Sum(program), Meter: wasm.BaseMeter, Args: []string{each.String(), "{from}"},
		Split:  task.Split{Kind: task.SplitRange, Range: task.Range{To: tasks, Step: 1}},
		Check:  task.Check{Replicate: 1, MaxAttempts: 4},
		Limits: task.Limits{Work: 1e9, Memory: 16 << 20, Output: 1 << 20, Wall: 3_600_000, Deadline: 7_200_000},
	})
	return func() bool { return h.Job(id).State != "running" }
}

// sleeper stands in for the sandbox, whose processes cannot run in simulated time. A task takes as long as its first
// argument says, not counting pauses.
type sleeper struct{}

func (sleeper) Run(ctx context.Context, q sandbox.Request, _ func(sandbox.Progress)) (sandbox.Outcome, error) {
	const step = 250 * time.Millisecond
	left, err := time.ParseDuration(q.Args[0])
	for ; left > 0 && err == nil; err = ctx.Err() {
		time.Sleep(step)
		if !q.Hold.Held() {
			left -= step
		}
	}
	return sandbox.Outcome{Work: 5e8}, err
}

// lentMachine is a volunteer's client.
type lentMachine struct {
	*Client
	w      *commons
	stop   func()
	exited chan struct{}

	mu     sync.Mutex
	events []client.Event
}

// volunteer starts a client that has partners turned on. Without projects, it allows all.
func (w *commons) volunteer(home *hub, cores int, projects ...string) *lentMachine {
	v, dir := &lentMachine{w: w}, w.TempDir()
	r := plan.Rules{Cores: cores, Memory: 1 << 30, Projects: plan.Projects{AllowAll: projects == nil, Allow: projects}, Partners: plan.Partners{On: true}}
	w.must(rules.Save(filepath.Join(dir, rules.FileName), r, &plan.Machine{Cores: 16}))
	v.start(dir, home.URLs())
	w.volunteers = append(w.volunteers, v)
	return v
}

func (v *lentMachine) restart() {
	v.stop()
	v.start(v.Config.Dir, nil)
}

func (v *lentMachine) start(dir string, urls []string) {
	here, path := plan.Machine{Cores: 16}, filepath.Join(dir, rules.FileName)
	history, err := diary.Open(filepath.Join(dir, diary.FileName))
	v.w.must(err)
	saved, err := rules.Load(path, &here)
	v.w.must(err)
	c := &Client{Rules: path, Here: here, Diary: history, Config: client.Config{
		Dir: dir, AccountKey: filepath.Join(dir, "account.key"), URLs: urls, Rules: saved, Transport: v.w, PlainHTTP: true, Sandbox: sleeper{},
		Random: remote.NewRandom(), Logger: slog.New(slog.DiscardHandler), Sense: func() plan.Machine { return here },
		Observe: func(e client.Event) {
			v.mu.Lock()
			defer v.mu.Unlock()
			v.events = append(v.events, e)
		},
	}}
	v.w.must(c.Open())
	ctx, cancel := context.WithCancel(context.Background())
	exited := make(chan struct{})
	go func() {
		defer close(exited)
		err := errors.Join(c.Run(ctx), c.Close())
		if err != nil {
			v.w.Error(err)
		}
	}()
	v.Client, v.exited, v.stop = c, exited, func() { cancel(); <-exited }
}

func (v *lentMachine) do(change control.Change) {
	v.w.Helper()
	v.w.must(v.Change(v.w.Context(), change))
}

// count returns how often something happened to a project's tasks.
func (v *lentMachine) count(kind client.EventKind, project string) (n int) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, e := range v.events {
		if e.Kind == kind && e.Project == project {
			n++
		}
	}
	return n
}

func (v *lentMachine) partner(h *hub) control.Partner {
	for _, p := range v.Status().Partners {
		if p.Name == h.address {
			return p
		}
	}
	return control.Partner{}
}

func (v *lentMachine) within(limit time.Duration, what string, happened func() bool) {
	v.w.Helper()
	for began := time.Now(); !happened(); time.Sleep(max(limit/100, 250*time.Millisecond)) {
		if time.Since(began) > limit {
			s := v.Status()
			v.w.Fatalf("not within %s: %s\n%s\n%+v\n%+v", limit, what, s.Text, s.Partners, s.Tasks)
		}
	}
}

func (v *lentMachine) awaitState(h *hub, state control.PartnerState) {
	v.w.Helper()
	v.within(2*time.Minute, h.address+" is "+string(state), func() bool { return v.partner(h).State == state })
}

func (v *lentMachine) partnerDirs() []string {
	dirs, err := filepath.Glob(filepath.Join(v.Config.Dir, "partners", "*", "host.key"))
	v.w.must(err)
	return dirs
}
