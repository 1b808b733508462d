package soak

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/sheafgrid/sheaf/lab/boinchost"
	"github.com/sheafgrid/sheaf/lab/boinctest"
	"github.com/sheafgrid/sheaf/task"
)

const (
	boincProject = "boinc"

	// With as many accounts as results for each task, no host is overtaken, so every acknowledged result has to count.
	boincAccounts = 2
	boincTasks    = 40
)

// boincSize returns an output size. A small output travels in the scheduler request, a medium one is uploaded, and a
// large one takes the path of uploads that can be resumed.
func boincSize(sum task.Digest) int {
	switch {
	case sum[0] < 16:
		return 1_500_000
	case sum[0] < 128:
		return 100_000
	}
	return 100
}

// attachBOINC creates the BOINC accounts. They allow the projects that exist, so theirs has to be the only one so far.
func (s *soak) attachBOINC(ctx context.Context) error {
	if _, err := s.ask(ctx, publisherKey, "project", "create", boincProject); err != nil {
		return err
	}
	for i := range boincAccounts {
		name := fmt.Sprint("boinc-", i+1)
		key, err := boinchost.Account(ctx, s.Cluster, name)
		if err != nil {
			return err
		}
		s.boincHosts = append(s.boincHosts, boinctest.NewClient(key, name))
	}
	return nil
}

// runBOINC runs a job on the simulated BOINC clients.
func (s *soak) runBOINC(ctx context.Context, j *job) error {
	sim := &simulation{tasks: boincTasks, replicate: boincAccounts, size: boincSize}
	if err := s.submitSimulation(ctx, j, sim); err != nil {
		return err
	}
	g, ctx := errgroup.WithContext(ctx)
	done := make(chan struct{})
	for _, h := range s.boincHosts {
		g.Go(func() error {
			for running := time.Now(); !isClosed(done) || len(h.Jobs) > 0; {
				if !isClosed(done) {
					running = time.Now()
				} else if time.Since(running) > patience {
					return fmt.Errorf("job %s is done, but a BOINC client still holds %d of its tasks", j.id, len(h.Jobs))
				}
				if err := s.Retry(ctx, func() error { return s.callBOINC(h, sim) }); err != nil {
					return err
				}
				if err := sleep(ctx, 200*time.Millisecond); err != nil {
					return err
				}
			}
			return nil
		})
	}
	g.Go(func() error {
		defer close(done)
		return s.awaitDone(ctx, j)
	})
	if err := g.Wait(); err != nil {
		return err
	}
	var acknowledged []task.AttemptID
	for _, h := range s.boincHosts {
		acknowledged, h.Acked = append(acknowledged, h.Acked...), nil
	}
	j.audit = func(ctx context.Context) error { return s.auditBOINC(ctx, j, acknowledged) }
	return nil
}

// callBOINC uploads the large results that a client holds, and then calls the scheduler.
func (s *soak) callBOINC(h *boinctest.Client, sim *simulation) error {
	output := func(t *task.Task) []byte { return sim.output(t.Sum()) }
	for i := range h.Jobs {
		held := &h.Jobs[i]
		file := held.Result(output)
		if held.Done || len(file) < 1000 {
			continue
		}
		reply, err := s.Post(s.anyURL()+boinctest.PathUpload, held.Upload(file))
		if err != nil {
			return err
		}
		if boinctest.Text(reply, "status") != "0" {
			return fmt.Errorf("the upload of %s was refused: %s", held.Name, boinctest.Text(reply, "message"))
		}
		held.Done = true
		s.count(func(r *Report) { r.BOINCUploads++ })
	}
	h.Finish(output)
	reply, err := s.Post(s.anyURL()+boinctest.PathScheduler, h.Request())
	if err != nil {
		return err
	}
	s.count(func(r *Report) { r.BOINCRequests++ })
	return h.Read(reply)
}

func (s *soak) auditBOINC(ctx context.Context, j *job, acknowledged []task.AttemptID) error {
	attempts, err := s.auditAttempts(ctx, j.view)
	if err != nil {
		return err
	}
	for _, id := range acknowledged {
		if state := attempts[id].State; state != "valid" {
			s.Findings(1, 0, fmt.Sprintf("job %s: attempt %d was acknowledged to a BOINC client, but its state is %q", j.id, id, state))
		}
	}
	return nil
}
