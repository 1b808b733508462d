package trials

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/wire"
	"github.com/sheafgrid/sheaf/lab/figures"
	"github.com/sheafgrid/sheaf/lab/kernels"
	"github.com/sheafgrid/sheaf/lab/processes"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

type benchHostsCommand struct {
	Dead   int `help:"Number of hosts that enrol, connect once and never return." default:"100000"`
	Rounds int `help:"Number of jobs to time on each cluster." default:"21"`
}

// Help is printed below the flags.
func (*benchHostsCommand) Help() string {
	return `Example:

    sheaf-lab bench hosts --dead 100000 --json

Starts two clusters, each with one coordinator and two real volunteers. The dead hosts enrol in one of them, each under its own account. A job of four short tasks is then timed on each cluster in turn, as are some web pages. A million dead hosts need about 2 GiB of memory.`
}

// hostsResult is the last line of --json.
type hostsResult struct {
	OK     bool                  `json:"ok"`
	Dead   int                   `json:"dead_hosts"`
	Rounds int                   `json:"rounds"`
	Job    comparison            `json:"job_s"` // mean time from submission to the end
	Ratio  float64               `json:"ratio"`
	Pages  map[string]comparison `json:"pages_ms"` // median time of a request that no cache answers
}

type comparison struct {
	Empty   float64 `json:"empty"`
	Crowded float64 `json:"with_dead_hosts"`
}

const smallJob = `project: small
program: kernel.wasm
args: ["%d"]
split: {range: {from: 0, to: 4, step: 1}}
check: {replicate: 2}
limits: {work: 10G, memory: 64MiB, output: 1KiB}
`

const jobPage = protocol.PathJobs + "/ID"

var timedPages = []string{"/", "/people", protocol.PathHosts, jobPage, "/metrics"}

// Run measures.
func (c *benchHostsCommand) Run(a *terminal.Terminal) error {
	if err := errors.Join(terminal.InRange("--dead", int64(c.Dead), 0, 10_000_000, "hosts"), terminal.InRange("--rounds", int64(c.Rounds), 1, 1000, "jobs")); err != nil {
		return err
	}
	a.Say("Starting two clusters, and enrolling %s in one of them.", terminal.Plural(c.Dead, "dead host"))
	empty, crowded := &smallCluster{}, &smallCluster{dead: c.Dead}
	for _, s := range []*smallCluster{crowded, empty} {
		f, remove, err := processes.Temporary(a, "", "sheaf-hosts-")
		if err != nil {
			return err
		}
		defer remove()
		if err := s.start(a.Context, f); err != nil {
			return err
		}
	}
	a.Say("Timing %s on each.", terminal.Plural(c.Rounds, "job"))
	for round := range c.Rounds + 1 {
		for _, s := range []*smallCluster{empty, crowded} {
			if err := s.timeJob(a.Context, round); err != nil {
				return err
			}
		}
	}
	r := hostsResult{
		OK: true, Dead: c.Dead, Rounds: c.Rounds, Ratio: terminal.Round(crowded.seconds/empty.seconds, 2), Pages: map[string]comparison{},
		Job: comparison{terminal.Round(empty.seconds/float64(c.Rounds), 2), terminal.Round(crowded.seconds/float64(c.Rounds), 2)},
	}
	rows := [][]string{{"a small job", fmt.Sprintf("%.2f s", r.Job.Empty), fmt.Sprintf("%.2f s", r.Job.Crowded)}}
	for _, page := range timedPages {
		took, err := comparePage(page, empty, crowded)
		if err != nil {
			return err
		}
		r.Pages[page] = took
		rows = append(rows, []string{"GET " + page, fmt.Sprintf("%.1f ms", took.Empty), fmt.Sprintf("%.1f ms", took.Crowded)})
	}
	a.Print(r)
	a.Table([]string{"", "empty", terminal.Plural(c.Dead, "dead host")}, rows)
	a.Say("With the dead hosts, the job takes %.2f times as long.", r.Ratio)
	return nil
}

// smallCluster is one coordinator with two volunteers.
type smallCluster struct {
	*processes.Cluster
	dead    int
	url     string
	job     task.JobID // the latest
	seconds float64    // that all timed jobs took
}

func (s *smallCluster) start(ctx context.Context, f *processes.Cluster) error {
	s.Cluster = f
	if err := errors.Join(os.WriteFile(filepath.Join(f.Dir, "kernel.wasm"), kernels.All()[0].Module(), 0o644), f.AddCoordinators(ctx, 1)); err != nil {
		return err
	}
	s.url = f.Coordinators[0].URL
	if err := s.enrolDead(ctx); err != nil {
		return err
	}
	for _, name := range []string{"ada", "grace"} {
		if _, err := f.AddClient(name, "--cores", "1"); err != nil {
			return err
		}
	}
	return nil
}

// timeJob runs one job to its end. Round 0 is not counted: it includes the volunteers' start.
func (s *smallCluster) timeJob(ctx context.Context, round int) (err error) {
	if err := os.WriteFile(filepath.Join(s.Dir, "job.yaml"), fmt.Appendf(nil, smallJob, round+1), 0o644); err != nil {
		return err
	}
	began := time.Now()
	if s.job, err = s.SubmitJob(ctx, "job.yaml", filepath.Join(s.Dir, "publisher.key")); err != nil {
		return err
	}
	var job protocol.JobView
	err = s.WaitFor(ctx, time.Hour, "a job of four tasks", func() bool { return s.Any(protocol.JobPath(s.job), &job) == nil && job.State == "done" })
	if round > 0 {
		s.seconds += time.Since(began).Seconds()
	}
	return err
}

func comparePage(page string, empty, crowded *smallCluster) (comparison, error) {
	const samples, cachedFor = 5, 1100 * time.Millisecond
	took := map[*smallCluster][]float64{}
	for range samples {
		time.Sleep(cachedFor)
		for _, s := range []*smallCluster{empty, crowded} {
			path := page
			if page == jobPage {
				path = protocol.JobPath(s.job)
			}
			began := time.Now()
			if _, err := wholeBody(s.HTTP.Get(s.url + path)); err != nil {
				return comparison{}, err
			}
			took[s] = append(took[s], time.Since(began).Seconds()*1000)
		}
	}
	return comparison{terminal.Round(figures.Median(took[empty]), 1), terminal.Round(figures.Median(took[crowded]), 1)}, nil
}

// wholeBody returns the body of an answer. A refusal in a frame is an answer, too.
func wholeBody(res *http.Response, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK && res.Header.Get("Content-Type") != protocol.ContentType {
		return nil, fmt.Errorf("%s: %s", res.Request.URL, res.Status)
	}
	return io.ReadAll(res.Body)
}

func (s *smallCluster) enrolDead(ctx context.Context) error {
	const atOnce = 128
	view, err := s.View(s.url)
	if err != nil {
		return err
	}
	d := deadHosts{url: s.url, view: view, began: time.Now(), web: &http.Client{Timeout: time.Minute, Transport: &http.Transport{MaxIdleConnsPerHost: atOnce}}}
	defer d.web.CloseIdleConnections()
	var next atomic.Int64
	g, ctx := errgroup.WithContext(ctx)
	for range atOnce {
		g.Go(func() error {
			for n := next.Add(1); n <= int64(s.dead); n = next.Add(1) {
				if err := d.enrol(ctx, n); err != nil {
					return fmt.Errorf("dead host %d: %w", n, err)
				}
			}
			return nil
		})
	}
	return g.Wait()
}

// deadHosts makes hosts that enrol, ask for work once, and never call again.
type deadHosts struct {
	url   string
	web   *http.Client
	view  protocol.ClusterView
	began time.Time // when view was read
}

func (d *deadHosts) enrol(ctx context.Context, n int64) error {
	key := func(kind string) ed25519.PrivateKey {
		seed := task.Sum(fmt.Appendf(nil, "dead %s %d", kind, n))
		return ed25519.NewKeyFromSeed(seed[:])
	}
	host, account := key("host"), key("account")
	facts := protocol.HostFacts{Client: "bench", OS: "linux", Arch: "amd64", Cores: 4, Memory: 1 << 30}
	e := protocol.Envelope{
		Version: protocol.Version, Cluster: d.view.Cluster, Session: 1, Opened: d.view.Time + task.Millis(time.Since(d.began).Milliseconds()),
		Number: 1, Purpose: protocol.PurposeEnrol, Payload: wire.Marshal(protocol.Enrol{
			Account: protocol.PublicKey(account), HostName: fmt.Sprint("dead-", n), Certificate: protocol.Certify(account, protocol.PublicKey(host)), Facts: facts,
		}),
	}
	if err := d.send(ctx, e, host); err != nil {
		return err
	}
	e.Number, e.Purpose, e.Payload = 2, protocol.PurposeExchange, wire.Marshal(protocol.Exchange{Want: 2, AllowAll: true, Facts: facts})
	return d.send(ctx, e, host)
}

// send signs a request and repeats it while the coordinator is overloaded.
func (d *deadHosts) send(ctx context.Context, e protocol.Envelope, key ed25519.PrivateKey) error {
	const tries, pause = 100, 200 * time.Millisecond
	e.Sign(key)
	for try := 1; ctx.Err() == nil; try++ {
		body, err := wholeBody(d.web.Post(d.url+protocol.PathRequests, protocol.ContentType, bytes.NewReader(e.Encode())))
		if err != nil {
			return err
		}
		switch reply, err := protocol.DecodeReply(body); {
		case err != nil:
			return err
		case reply.Error == nil:
			return nil
		case !reply.Error.Temporary() || try == tries:
			return reply.Error
		}
		time.Sleep(pause)
	}
	return ctx.Err()
}
