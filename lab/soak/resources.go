package soak

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/lab/processes"
)

// Resources is what an idle coordinator holds.
type Resources struct {
	Goroutines  int   `json:"goroutines"`
	Descriptors int   `json:"descriptors"`
	Heap        int64 `json:"heap_bytes"`  // live objects outside of the caches
	Caches      int64 `json:"cache_bytes"` // live objects that cacheAllocators allocated
}

func (r Resources) String() string {
	return fmt.Sprintf("%d goroutines, %d descriptors, %s of heap and %s of caches",
		r.Goroutines, r.Descriptors, quantity.BytesText(r.Heap), quantity.BytesText(r.Caches))
}

func (r Resources) within(limit Resources) bool {
	return r.Goroutines <= limit.Goroutines && r.Descriptors <= limit.Descriptors && r.Heap <= limit.Heap && r.Caches <= limit.Caches
}

// cacheAllocators names the functions that fill a coordinator's large caches and reused buffers. These start empty, and
// how full they get depends on the concurrency that a process happened to see since its last restart. No warm-up can
// predict that, so they are measured separately: any room that they leave unused cannot hide a leak elsewhere.
var cacheAllocators = []string{
	"/storage/dir.grow+",                 // chunks that were read
	"/storage/dir.(*packer).",            // compressors
	"/storage/dir.(*unpacker).",          // decompressors
	"/storage/parts.(*Sender).compress+", // compressors for downloads
	"/archive.(*Archive).part+",          // decoded sheaves
	"/sheaves.ReadPackIndex+",            // indexes of packs
	"/coordinator/blobs.(*recent).",      // digests that were copied recently
	"/coordinator/blobs.detach+",         // the buffer for a group of small outputs
	"/storage/segments.(*appender).",     // the buffer for appending them
	"/state.(*Work).gatherRange+",        // the leader's buffer for sealing
	"/tab.init.",                         // the browser client's files
}

// heapSampling is the mean number of bytes between two samples of a heap profile. It is small enough that every chunk in
// a cache is sampled.
const heapSampling = 128 << 10

// What a coordinator may hold after the load, beyond its baseline.
const (
	connectionSlack = 10       // goroutines, and descriptors: Raft pools connections to its peers
	cacheLimit      = 64 << 20 // bytes in all caches when they are full
	heapSlack       = 8 << 20  // bytes: buffers of those connections, the first pages of tables, small caches
	heapPerJob      = 8 << 10  // bytes: a job's record stays, even if the job is forgotten
	heapPerStage    = 2 << 10  // bytes: so do those of its stages and their chunks
	heapPerHost     = 2 << 10  // bytes: its record, account, session and expanded key
	heapPerOutput   = 200      // bytes: index entries, which stay for a day after the job is forgotten
)

// Growth counts what the load has added to the cluster, and what coordinators therefore still remember at the end.
type Growth struct {
	Jobs    int `json:"jobs"`
	Stages  int `json:"stages"` // one for each level of a job, or of a round of a chain
	Hosts   int `json:"simulated_hosts"`
	Outputs int `json:"simulated_outputs"` // equal outputs are stored once, and count once
}

// allowance returns the most that a coordinator may hold after the load.
func allowance(baseline Resources, g Growth) Resources {
	return Resources{
		Goroutines:  baseline.Goroutines + connectionSlack,
		Descriptors: baseline.Descriptors + connectionSlack,
		Heap:        baseline.Heap + heapSlack + int64(g.Jobs*heapPerJob+g.Stages*heapPerStage+g.Hosts*heapPerHost+g.Outputs*heapPerOutput),
		Caches:      cacheLimit,
	}
}

func (s *soak) measure(n *node) (r Resources, err error) {
	heap, err := s.Heap(n.Process)
	if err != nil {
		return r, err
	}
	if r.Heap, r.Caches, err = splitHeap(heap, cacheAllocators); err != nil {
		return r, fmt.Errorf("%s: %w", n.Name, err)
	}
	profile, err := s.Profile(n.Process, "goroutine?debug=1")
	if err != nil {
		return r, err
	}
	r.Descriptors = s.descriptors(n)
	_, err = fmt.Sscanf(string(profile), "goroutine profile: total %d", &r.Goroutines)
	return r, err
}

// splitHeap returns the live bytes outside of the caches, and in them.
func splitHeap(heap processes.HeapProfile, allocators []string) (rest, caches int64, err error) {
	live, err := heap.Live()
	if err != nil {
		return 0, 0, err
	}
	cached, err := heap.AllocatedBy(allocators...)
	return int64(live) - int64(cached), int64(cached), err
}

// saveProfiles puts a coordinator's open descriptors among the logs, and its profiles if it still answers.
func (s *soak) saveProfiles(n *node, occasion string) {
	save := func(name string, text []byte) {
		_ = os.WriteFile(filepath.Join(s.Dir, fmt.Sprintf("%s-%s-%s.log", n.Name, occasion, name)), text, 0o644) // only a debugging aid
	}
	save("descriptors", s.listDescriptors(n))
	for _, name := range []string{"goroutine", "heap"} {
		if text, err := s.Profile(n.Process, name+"?debug=1"); err == nil {
			save(name, text)
		}
	}
}

// listDescriptors returns what each open descriptor refers to, one to a line.
func (s *soak) listDescriptors(n *node) (text []byte) {
	links, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", s.Pid(n.Process))) // the pattern is valid
	for _, link := range links {
		if target, err := os.Readlink(link); err == nil {
			text = fmt.Appendln(text, target)
		}
	}
	return text
}

// measureBaseline measures the idle leader and an idle follower. A leader holds more, and the roles change.
func (s *soak) measureBaseline(ctx context.Context) error {
	if s.cfg.OldProgram != "" {
		return s.borrowBaseline(ctx)
	}
	if err := sleep(ctx, 3*time.Second); err != nil { // the last member has just joined
		return err
	}
	leader, err := s.AwaitLeader(ctx)
	if err != nil {
		return err
	}
	for _, n := range s.nodes {
		baseline := &s.report.IdleFollower
		if n.Process == leader {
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
	idle := newSoak(s.out, cluster, Config{})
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
	s.Say("Waiting for goroutines, descriptors and heap to return to their initial levels")
	s.HTTP.CloseIdleConnections()
	return s.Retry(ctx, func() error {
		if err := sleep(ctx, 2*time.Second); err != nil { // each measurement collects garbage
			return err
		}
		leader, err := s.AwaitLeader(ctx)
		if err != nil {
			return err
		}
		var leaks []error
		for _, n := range s.nodes {
			baseline := s.report.IdleFollower
			if n.Process == leader {
				baseline = s.report.IdleLeader
			}
			now, err := s.measure(n)
			if err != nil {
				return err
			}
			n.report.Leads = n.Process == leader
			n.report.End = now
			limit := allowance(baseline, s.report.Growth)
			n.report.Limit = limit
			if !now.within(limit) {
				leaks = append(leaks, fmt.Errorf("%s still holds %s; the limits are %s", n.Name, now, limit))
			}
		}
		return errors.Join(leaks...)
	})
}
