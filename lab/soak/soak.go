// Package soak runs every kind of load on one cluster of real processes while its coordinators fail, and then checks
// that the promises held and that nothing leaked.
//
// Run owns all goroutines: one for each activity, one that watches each coordinator, and the one that injects faults.
// Only the last may touch the coordinators' and volunteers' processes while the load runs; the others know URLs alone.
// All traffic stays on loopback.
package soak

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/lab/boinctest"
	"github.com/sheafgrid/sheaf/lab/faults"
	"github.com/sheafgrid/sheaf/lab/kernels"
	"github.com/sheafgrid/sheaf/lab/processes"
)

const (
	coordinators    = 3
	volunteers      = 3
	descriptorLimit = 1024

	// patience bounds every wait for the cluster. It outlasts any one fault and the recovery from it.
	patience = 3 * time.Minute

	publisherKey = "publisher.key"
	operatorKey  = "operator.key"
)

// Config describes a soak test.
type Config struct {
	Duration     time.Duration // of the load, at least
	Seed         uint64
	OldProgram   string // the program that the cluster is upgraded from; "": no upgrade
	HangingDisks bool   // needs root
	Dir          string // parent of the data directory; "": the system's temporary directory
}

// soak is a running test.
type soak struct {
	*faults.Harness
	cfg Config
	out *terminal.Terminal

	nodes      []*node
	boincHosts []*boinctest.Client

	stalled chan struct{} // receives when a disk begins to hang
	calm    chan struct{} // closed after the last fault
	ending  chan struct{} // closed when activities are to finish their work and return

	mu     sync.Mutex
	report Report
	jobIDs []string // of all jobs so far, for the readers of pages
}

// Run runs a soak test, prints its report, and removes its processes, mounts and data.
func Run(a *terminal.Terminal, cfg Config) error {
	cluster, remove, err := processes.Temporary(a, cfg.Dir, "sheaf-soak-")
	if err != nil {
		return err
	}
	defer remove()
	s := newSoak(a, cluster, cfg)
	free, _, err := fsutil.Space(s.Dir)
	if err != nil {
		return err
	}
	if err := s.checkSpace(free); err != nil {
		return err
	}
	s.Say("Starting %d coordinators and %d volunteers (seed %d)", coordinators, volunteers, s.Report.Seed)
	if err := s.start(a.Context); err != nil {
		return err
	}
	err = s.load(a.Context)
	if err == nil {
		err = s.finalChecks(a.Context)
	}
	for _, n := range s.nodes {
		if err != nil && a.Context.Err() == nil {
			s.saveProfiles(n, "end")
		}
		s.report.Nodes = append(s.report.Nodes, n.report)
	}
	return s.Conclude(err, &s.report, func() { s.report.print(a) })
}

func newSoak(a *terminal.Terminal, cluster *processes.Cluster, cfg Config) *soak {
	h := faults.New(a, cluster, cfg.Seed)
	h.Patience = patience
	return &soak{
		Harness: h, cfg: cfg, out: a, report: newReport(&h.Report),
		stalled: make(chan struct{}, 1), calm: make(chan struct{}), ending: make(chan struct{}),
	}
}

// start starts the cluster, and measures the idle coordinators before any client connects.
func (s *soak) start(ctx context.Context) error {
	if err := os.WriteFile(filepath.Join(s.Dir, "noise.wasm"), kernels.Noise(), 0o644); err != nil {
		return err
	}
	if err := s.startCoordinators(ctx); err != nil {
		return err
	}
	// Commands must not read the key from a disk that may hang.
	key, err := os.ReadFile(filepath.Join(s.Dir, s.nodes[0].Name, operatorKey))
	if err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(s.Dir, operatorKey), key, 0o600); err != nil {
		return err
	}
	if err := s.measureBaseline(ctx); err != nil {
		return err
	}
	if err := s.attachBOINC(ctx); err != nil {
		return err
	}
	for i := range volunteers {
		p := s.NewClient(fmt.Sprint("volunteer-", i+1), strings.Join([]string{sizesProject, inputProject, chainProject}, ","), "--cores", "1", "--page", "off")
		if i > 0 {
			p.Program = s.cfg.OldProgram // these volunteers never upgrade
		}
		s.Clients = append(s.Clients, p)
		if err := s.Start(p); err != nil {
			return err
		}
	}
	return nil
}

func (s *soak) startCoordinators(ctx context.Context) error {
	for i := 0; i < coordinators && s.cfg.HangingDisks; i++ {
		if _, err := s.AddDisk(fmt.Sprint("n", i+1)); err != nil {
			return err
		}
	}
	current := s.Binary
	s.Binary = cmp.Or(s.cfg.OldProgram, current)
	defer func() { s.Binary = current }()
	if _, err := s.Command(ctx, "operator", "boinc", "sign", "signed", "--key", "boinc.key"); err != nil {
		return err
	}
	s.Descriptors, s.Profiled, s.HeapSampling = descriptorLimit, true, heapSampling
	if err := s.AddCoordinators(ctx, coordinators, "--boinc", "--boinc-application", filepath.Join(s.Dir, "signed")); err != nil {
		return err
	}
	for _, p := range s.Coordinators {
		p.Program = s.cfg.OldProgram
		s.nodes = append(s.nodes, &node{Process: p, report: NodeReport{Name: p.Name}})
	}
	return nil
}

// load runs all activities beside the faults. It returns when each has finished and checked its last job, or at the
// first error.
func (s *soak) load(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	var activities sync.WaitGroup
	run := func(name string, activity func(context.Context) error) {
		activities.Add(1)
		g.Go(func() error {
			defer activities.Done()
			if err := activity(ctx); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			return nil
		})
	}
	for _, w := range s.workloads() {
		run(w.project, func(ctx context.Context) error { return s.runJobs(ctx, w) })
	}
	run("pages", s.readPages)
	run("bans", s.banLiars)
	run("backups", s.makeBackups)
	run("progress", s.showProgress)

	working, finished := context.WithCancel(ctx)
	defer finished()
	for _, n := range s.nodes {
		g.Go(func() error { s.watch(working, n); return nil })
	}
	g.Go(func() error { activities.Wait(); finished(); return nil })
	g.Go(func() error {
		if err := s.injectFaults(ctx); err != nil {
			return err
		}
		s.Say("Finishing and checking the last jobs")
		close(s.ending)
		for sleep(working, time.Second) == nil {
			s.Supervise()
		}
		return nil
	})
	return g.Wait()
}

// rest waits between two turns of an activity, and reports whether there is to be another turn.
func (s *soak) rest(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-s.ending:
	case <-time.After(d):
	}
	return ctx.Err() == nil && !isClosed(s.ending)
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(d):
		return nil
	}
}

// ask runs a sheaf command against the cluster, which it reaches through a random coordinator first.
func (s *soak) ask(ctx context.Context, keyFile string, args ...string) ([]byte, error) {
	urls := s.URLs()
	rand.Shuffle(len(urls), func(i, j int) { urls[i], urls[j] = urls[j], urls[i] })
	return s.Command(ctx, slices.Concat(args, []string{"--json", "--account", keyFile, "--server", strings.Join(urls, ","), "--timeout", patience.String()})...)
}

// askUntilDone is ask for a command whose help says to run it again if it is interrupted. A command that finds
// something invalid is not repeated.
func (s *soak) askUntilDone(ctx context.Context, keyFile string, args ...string) (last []byte, err error) {
	late := s.Retry(ctx, func() error {
		last, err = s.ask(ctx, keyFile, args...)
		var exit *exec.ExitError
		if err == nil || ctx.Err() != nil || errors.As(err, &exit) && exit.ExitCode() == terminal.ExitInvalid {
			return nil
		}
		s.Say("Retrying a command: %v", err)
		return err
	})
	return last, cmp.Or(late, err)
}
