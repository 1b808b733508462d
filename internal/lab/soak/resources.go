package soak

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/sheafgrid/sheaf/internal/lab/processes"
	"github.com/sheafgrid/sheaf/internal/quantity"
)

// Resources is what an idle coordinator holds.
type Resources struct {
	Goroutines  int   `json:"goroutines"`
	Descriptors int   `json:"descriptors"`
	Heap        int64 `json:"heap_bytes"` // live objects
}

func (r Resources) String() string {
	return fmt.Sprintf("%d goroutines, %d descriptors and %s of heap", r.Goroutines, r.Descriptors, quantity.BytesText(r.Heap))
}

func (r Resources) within(limit Resources) bool {
	return r.Goroutines <= limit.Goroutines && r.Descriptors <= limit.Descriptors && r.Heap <= limit.Heap
}

// What a coordinator may hold after the load, beyond its baseline.
const (
	connectionSlack = 10       // goroutines, and descriptors: Raft pools connections to its peers
	cacheSlack      = 64 << 20 // bytes in caches of fixed size that are empty at the start: chunks, compressors, sheaves
	heapPerJob      = 32 << 10 // bytes: the records of a job and of its hosts stay, even if the job is forgotten
)

// allowance returns the most that a coordinator may hold after the load.
func allowance(baseline Resources, jobs int) Resources {
	return Resources{baseline.Goroutines + connectionSlack, baseline.Descriptors + connectionSlack, baseline.Heap + cacheSlack + int64(jobs)*heapPerJob}
}

func (s *soak) measure(n *node) (r Resources, err error) {
	heap, err := s.LiveHeap(n.Process)
	if err != nil {
		return r, err
	}
	profile, err := s.profile(n, "goroutine")
	if err != nil {
		return r, err
	}
	r.Heap, r.Descriptors = int64(heap), n.descriptors()
	_, err = fmt.Sscanf(string(profile), "goroutine profile: total %d", &r.Goroutines)
	return r, err
}

func (s *soak) profile(n *node, name string) ([]byte, error) {
	return s.Get("http://" + n.Debug + "/debug/pprof/" + name + "?debug=1")
}

// saveProfiles puts a coordinator's profiles among the logs, if it still answers.
func (s *soak) saveProfiles(n *node, occasion string) {
	for _, name := range []string{"goroutine", "heap"} {
		if text, err := s.profile(n, name); err == nil {
			_ = os.WriteFile(filepath.Join(s.Dir, fmt.Sprintf("%s-%s-%s.log", n.Name, occasion, name)), text, 0o644) // only a help in debugging
		}
	}
}

// measureBaseline measures the idle leader and an idle follower. A leader holds more, and the roles change.
func (s *soak) measureBaseline(ctx context.Context) error {
	if s.cfg.OldProgram != "" {
		return s.borrowBaseline(ctx)
	}
	if err := sleep(ctx, 3*time.Second); err != nil { // the last member has just joined
		return err
	}
	leader, err := s.awaitLeader(ctx)
	if err != nil {
		return err
	}
	for _, n := range s.nodes {
		baseline := &s.report.IdleFollower
		if n == leader {
			baseline = &s.report.IdleLeader
		}
		if *baseline, err = s.measure(n); err != nil {
			return err
		}
		s.saveProfiles(n, "start")
	}
	return nil
}

// borrowBaseline measures a short-lived cluster of this program, since an older program holds different resources.
func (s *soak) borrowBaseline(ctx context.Context) error {
	cluster, remove, err := processes.Temporary(s.out, s.Dir, "baseline-")
	if err != nil {
		return err
	}
	defer remove()
	idle := &soak{Cluster: cluster, out: s.out, began: s.began}
	if err := idle.startCoordinators(ctx); err != nil {
		return err
	}
	err = idle.measureBaseline(ctx)
	s.report.IdleLeader, s.report.IdleFollower = idle.report.IdleLeader, idle.report.IdleFollower
	return err
}

// awaitBaseline waits until the coordinators hold no more than at the start. That takes a while: idle connections close
// after a minute or two, and a coordinator may still be copying what it missed.
func (s *soak) awaitBaseline(ctx context.Context) error {
	s.say("Waiting for goroutines, descriptors and heap to return to where they began")
	s.HTTP.CloseIdleConnections()
	return retry(ctx, patience, func() error {
		if err := sleep(ctx, 2*time.Second); err != nil { // each measurement collects garbage
			return err
		}
		leader, err := s.awaitLeader(ctx)
		if err != nil {
			return err
		}
		var leaks []error
		for _, n := range s.nodes {
			baseline := s.report.IdleFollower
			if n == leader {
				baseline = s.report.IdleLeader
			}
			now, err := s.measure(n)
			if err != nil {
				return err
			}
			n.report.Leads, n.report.Uptime, n.report.End = n == leader, seconds(time.Since(n.started)), now
			if limit := allowance(baseline, len(s.jobIDs)); !now.within(limit) {
				leaks = append(leaks, fmt.Errorf("%s still holds %s; the limits are %s", n.Name, now, limit))
			}
		}
		return errors.Join(leaks...)
	})
}
