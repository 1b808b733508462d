package soak

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// A coordinator keeps even forgotten files for a day, so the workloads are paced by the bytes that they store.
const (
	storageBudget = 6e9 // bytes on each coordinator in a whole test; backups and fetched results need some room beside
	maxByteRate   = 4e6 // bytes a second, in short tests
)

// workload is a series of jobs in one project.
type workload struct {
	project string
	share   float64 // of the byte rate
	// run submits a job and returns when it is done.
	run func(ctx context.Context, j *job) error
}

func (s *soak) workloads() []workload {
	return []workload{
		{burstProject, 0.5, s.runBurst},
		{steadyProject, steadyShare, s.runSteady},
		{sizesProject, 0.17, s.runSizes},
		{inputProject, 0.08, s.runLargeInput},
		{boincProject, 0.05, s.runBOINC},
		{chainProject, 0.05, s.runChain},
	}
}

// byteRate returns how many bytes all workloads together may store in a second.
func (s *soak) byteRate() float64 { return min(maxByteRate, storageBudget/s.cfg.Duration.Seconds()) }

// checkSpace returns an error if the test would not fit into the given number of free bytes.
func (s *soak) checkSpace(free int64) error {
	// Beside the coordinators' copies there are a backup, fetched results, the clients' caches and the journals.
	need := int64((coordinators+0.5)*s.byteRate()*s.cfg.Duration.Seconds() + 4e9)
	if free >= need {
		return nil
	}
	return fmt.Errorf("a soak test of %s needs %s of disk space, but %s has only %s free; free some space, or choose another disk with --dir",
		quantity.DurationText(s.cfg.Duration), quantity.BytesText(need), cmp.Or(s.cfg.Dir, os.TempDir()), quantity.BytesText(free))
}

// job is a job or a chain. Its workload fills in everything below seed.
type job struct {
	project string
	seed    uint64

	id     task.JobID
	view   protocol.JobView // once it is done
	stored int64            // bytes of its inputs and results, roughly
	// simulated is set if hosts make up the results without running the program, so that no sample could match.
	simulated bool
	// audit compares what hosts were told with the cluster's records.
	audit func(ctx context.Context) error
	// compare checks the fetched results against what the tasks must produce.
	compare func(ctx context.Context, dir string) error
}

func (j *job) file() string { return j.project + ".yaml" }

// runJobs runs one job after the other. Each is checked only when the next is done, so that it has to survive faults
// and be in backups, and is then forgotten. The last job stays.
func (s *soak) runJobs(ctx context.Context, w workload) error {
	seeds := rand.New(rand.NewChaCha8(task.Sum(fmt.Append(nil, s.Report.Seed, w.project))))
	var previous *job
	for due, more := time.Now(), true; more; more = s.rest(ctx, time.Until(due)) {
		j := &job{project: w.project, seed: uint64(seeds.Int64())}
		if err := w.run(ctx, j); err != nil {
			return err
		}
		due = due.Add(time.Duration(float64(j.stored) / (w.share * s.byteRate()) * float64(time.Second)))
		if previous != nil {
			if err := s.check(ctx, previous); err != nil {
				return err
			}
			if err := s.forget(ctx, previous); err != nil {
				return err
			}
		}
		previous = j
	}
	return s.check(ctx, previous)
}

// submit writes a job file with the given keys, and submits it.
func (s *soak) submit(ctx context.Context, j *job, keys string) error {
	// A program that opens files would get contract w2, which simulated hosts do not offer.
	text := fmt.Sprintf("project: %s\nprogram: noise.wasm\ncontract: w1\npublic: yes\nseed: %d\n%s", j.project, j.seed, keys)
	if err := os.WriteFile(filepath.Join(s.Dir, j.file()), []byte(text), 0o644); err != nil {
		return err
	}
	last, err := s.ask(ctx, publisherKey, "job", "submit", j.file())
	if err != nil {
		return err
	}
	var submitted struct{ Job task.JobID }
	if err := json.Unmarshal(last, &submitted); err != nil {
		return fmt.Errorf("job submit printed %q: %w", last, err)
	}
	j.id = submitted.Job
	s.mu.Lock()
	defer s.mu.Unlock()
	s.jobIDs = append(s.jobIDs, j.id.String())
	s.report.Growth.Jobs++
	return nil
}

// awaitDone waits for the end of a job, and keeps its view.
func (s *soak) awaitDone(ctx context.Context, j *job) (err error) {
	j.view, err = s.AwaitDone(ctx, j.id)
	return err
}

// check audits a job, fetches all its results, and compares their bytes.
func (s *soak) check(ctx context.Context, j *job) error {
	if err := j.audit(ctx); err != nil {
		return fmt.Errorf("auditing job %s: %w", j.id, err)
	}
	dir := filepath.Join(s.Dir, j.project+"-results")
	fetch := []string{"job", "fetch", j.id.String(), "--out", dir}
	if j.simulated {
		fetch = append(fetch, "--sample", "off")
	}
	if _, err := s.askUntilDone(ctx, publisherKey, fetch...); err != nil {
		return err
	}
	if err := j.compare(ctx, dir); err != nil {
		return fmt.Errorf("the results of job %s: %w", j.id, err)
	}
	s.count(func(r *Report) { r.Jobs[j.project]++ })
	return os.RemoveAll(dir)
}

// forget has the cluster forget a job, and waits until the cluster says so.
func (s *soak) forget(ctx context.Context, j *job) error {
	if _, err := s.ask(ctx, publisherKey, "job", "forget", j.id.String(), "--yes"); err != nil {
		return err
	}
	return s.Retry(ctx, func() error {
		var view protocol.JobView
		if err := s.Any(protocol.JobPath(j.id), &view); err != nil {
			return err
		}
		if view.Retention == nil || view.Retention.Forgotten == 0 {
			return fmt.Errorf("job %s is not forgotten", j.id)
		}
		s.count(func(r *Report) { r.Forgotten++ })
		return nil
	})
}
