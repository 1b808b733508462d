package soak

import (
	"bytes"
	"context"
	crand "crypto/rand"
	"encoding/binary"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/sheafgrid/sheaf/lab/loadgen"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// The projects that simulated hosts compute.
const (
	steadyProject = "steady"
	burstProject  = "burst"
)

const (
	simulatedHosts = 32 // of each job; they never call again, like most hosts of a real project

	steadyShare  = 0.15 // of the byte rate
	steadyLength = 20   // seconds for each job

	// A burst has more outputs than a coordinator has descriptors. Equal outputs are stored once, so replicas add
	// uploads but take no space: an hour has over 200,000.
	burstReplicas = 8
	burstTasks    = 1100
	burstSize     = 100_000
	burstRate     = 300 // exchanges a second

	meanMixedSize = 37_500
)

// mixedSize returns an output size from 100 bytes to 300 kB, evenly spread on a logarithmic scale.
func mixedSize(sum task.Digest) int {
	return int(100 * math.Pow(3000, float64(binary.BigEndian.Uint16(sum[:]))/math.MaxUint16))
}

// simulation is a job that simulated hosts answer without running its program.
type simulation struct {
	tasks     uint64
	replicate int
	size      func(sum task.Digest) int // of the output of the task with a checksum

	sums []task.Digest // of the tasks, once the job is submitted
}

// runSteady runs a job with results of mixed sizes, paced so that the next job follows at once.
func (s *soak) runSteady(ctx context.Context, j *job) error {
	sim := &simulation{tasks: 1 + uint64(steadyShare*s.byteRate()*steadyLength/meanMixedSize), replicate: 2, size: mixedSize}
	load, err := s.prepareLoad(ctx, j, sim)
	if err != nil {
		return err
	}
	// Each host's first exchange only fetches a task.
	return s.runLoad(ctx, j, load, float64(int(sim.tasks)*sim.replicate+simulatedHosts)/steadyLength)
}

// runBurst runs a job with many uploads in a short time, if possible while a disk hangs.
func (s *soak) runBurst(ctx context.Context, j *job) error {
	load, err := s.prepareLoad(ctx, j, &simulation{tasks: burstTasks, replicate: burstReplicas, size: func(task.Digest) int { return burstSize }})
	if err != nil {
		return err
	}
	select {
	case <-ctx.Done():
	case <-s.stalled:
	case <-s.calm:
	case <-time.After(2 * time.Minute):
	}
	err = s.runLoad(ctx, j, load, burstRate)
	s.count(func(r *Report) { r.BurstUploads += int(load.Counts().Uploaded) })
	return err
}

// startBurst lets the next burst begin as soon as its share of the byte rate allows.
func (s *soak) startBurst() {
	select {
	case s.stalled <- struct{}{}:
	default:
	}
}

// submitSimulation submits a job whose outputs must be those of loadgen.AppendAnswer.
func (s *soak) submitSimulation(ctx context.Context, j *job, sim *simulation) error {
	j.simulated = true
	err := s.submit(ctx, j, fmt.Sprintf(`split: {range: {to: %d, step: 1}}
check: {replicate: %d, max_attempts: 50}
limits: {work: 1G, memory: 4MiB, output: 4MiB, wall: 10m, deadline: 1d}
`, sim.tasks, sim.replicate))
	if err != nil {
		return err
	}
	var spec *task.JobSpec
	err = s.Retry(ctx, func() (err error) {
		spec, err = s.JobSpec(s.anyURL(), j.id)
		return err
	})
	if err != nil {
		return err
	}
	for index := range sim.tasks {
		t, err := spec.Task(j.id, 0, index, nil)
		if err != nil {
			return err
		}
		sim.sums = append(sim.sums, t.Sum())
		j.stored += int64(sim.size(t.Sum()))
	}
	s.count(func(r *Report) { r.Growth.Outputs += len(sim.sums) })
	j.compare = func(_ context.Context, dir string) error { return sim.compare(dir) }
	return nil
}

func (sim *simulation) output(sum task.Digest) []byte {
	return loadgen.AppendAnswer(nil, sum, sim.size(sum))
}

// compare checks every output in a directory of fetched results.
func (sim *simulation) compare(dir string) error {
	for index, sum := range sim.sums {
		got, err := os.ReadFile(filepath.Join(dir, "tasks", fmt.Sprintf("%010d", index), task.OutputStdout))
		if err != nil {
			return err
		}
		if !bytes.Equal(got, sim.output(sum)) {
			return fmt.Errorf("the output of task %d differs from what the hosts returned", index)
		}
	}
	return nil
}

// prepareLoad submits a job and enrols new hosts for it.
func (s *soak) prepareLoad(ctx context.Context, j *job, sim *simulation) (*loadgen.Load, error) {
	if err := s.submitSimulation(ctx, j, sim); err != nil {
		return nil, err
	}
	var cluster protocol.ClusterView
	if err := s.Read(ctx, protocol.PathCluster, &cluster); err != nil {
		return nil, err
	}
	cfg := loadgen.Config{
		Cluster: cluster.Cluster, Opened: cluster.Time, Hosts: simulatedHosts, Batch: 1, Random: crand.Reader,
		Project: j.project, Jobs: []task.JobID{j.id}, Tasks: sim.tasks, Replicate: sim.replicate, OutputSize: sim.size,
	}
	for _, n := range s.nodes {
		cfg.Nodes = append(cfg.Nodes, loadgen.Node{Name: task.NodeID(n.Name), Address: strings.TrimPrefix(n.URL, "http://")})
	}
	load, err := loadgen.New(cfg)
	if err != nil {
		return nil, err
	}
	s.count(func(r *Report) { r.Growth.Hosts += simulatedHosts })
	j.audit = func(ctx context.Context) error { return s.auditLoad(ctx, j, sim, load) }
	return load, load.Enrol(ctx)
}

// runLoad lets the hosts exchange at a rate until the job is done.
func (s *soak) runLoad(ctx context.Context, j *job, load *loadgen.Load, rate float64) error {
	defer load.Close()
	g, ctx := errgroup.WithContext(ctx)
	done := make(chan struct{})
	g.Go(func() error { return load.Run(ctx, rate, done) })
	g.Go(func() error {
		defer close(done)
		return s.awaitDone(ctx, j)
	})
	err := g.Wait()
	s.count(func(r *Report) { r.LongestOutage = max(r.LongestOutage, load.Silence().Seconds()) })
	return err
}

// auditLoad compares the receipts of simulated hosts with the attempts of their job.
func (s *soak) auditLoad(ctx context.Context, j *job, sim *simulation, load *loadgen.Load) error {
	audit, err := load.Audit(
		func(_ task.JobID, index uint64) (task.Digest, error) { return sim.sums[index], nil },
		func(id task.JobID, from uint64) (page protocol.AttemptPage, err error) {
			err = s.Read(ctx, protocol.AttemptsPath(id, 0, from, protocol.MaxPage), &page)
			return page, err
		})
	if err != nil {
		return err
	}
	s.Findings(int(audit.Lost), int(audit.Twice), audit.Problems...)
	s.count(func(r *Report) {
		r.Results[j.project] += int(audit.Receipts)
		r.Growth.Stages += len(j.view.Levels)
	})
	return nil
}
