package soak

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// The projects that real clients compute.
const (
	sizesProject = "sizes"
	inputProject = "input"
	chainProject = "chain" // the liars take part in this one
)

const (
	largeInputSize = 64 << 20
	chainRounds    = 3

	volunteerKeys = `check: {replicate: 2, max_attempts: 50}
limits: {work: 100G, memory: 256MiB, output: 128MiB, wall: 2m, deadline: 2m}
`
)

// runSizes runs a job with one result for each power of ten from 100 bytes to 100 MB.
func (s *soak) runSizes(ctx context.Context, j *job) error {
	j.stored = 111_111_100
	return s.runOnVolunteers(ctx, j, `args: ["{bytes}"]
split: {grid: {bytes: [100, 1000, 10000, 100000, 1000000, 10000000, 100000000]}}
`)
}

// runLargeInput runs a job whose results depend on every byte of a new large input.
func (s *soak) runLargeInput(ctx context.Context, j *job) error {
	file, err := os.Create(filepath.Join(s.Dir, "large"))
	if err != nil {
		return err
	}
	j.stored, err = io.CopyN(file, rand.NewChaCha8(task.Sum(fmt.Append(nil, j.seed))), largeInputSize)
	if err := errors.Join(err, file.Close()); err != nil {
		return err
	}
	return s.runOnVolunteers(ctx, j, `args: [1000, /in/large]
inputs: [large]
split: {range: {to: 2, step: 1}}
`)
}

// runChain runs rounds that each read the uploaded result of the round before.
func (s *soak) runChain(ctx context.Context, j *job) error {
	j.stored = chainRounds * 5 * 100_000
	return s.runOnVolunteers(ctx, j, fmt.Sprintf(`args: [100000, /in/results/previous/stdout]
split: {range: {to: 4, step: 1}}
reduce: {program: noise.wasm, args: [100000, /in/0000000000/stdout, /in/0000000001/stdout, /in/0000000002/stdout, /in/0000000003/stdout]}
rounds: %d
`, chainRounds))
}

// runOnVolunteers runs a job on the real clients. Its results must have the root that a local run gives.
func (s *soak) runOnVolunteers(ctx context.Context, j *job, keys string) error {
	if err := s.submit(ctx, j, keys+volunteerKeys); err != nil {
		return err
	}
	last, err := s.Command(ctx, "job", "run", j.file(), "--json")
	if err != nil {
		return err
	}
	var local struct {
		Root task.Digest `json:"result_root"`
	}
	if err := json.Unmarshal(last, &local); err != nil || local.Root.IsZero() {
		return fmt.Errorf("job run printed no result root: %q", last)
	}
	j.audit = func(ctx context.Context) error { return s.auditVolunteers(ctx, j) }
	j.compare = func(ctx context.Context, dir string) error {
		_, err := s.Command(ctx, "verify", dir, "--root", local.Root.String())
		return err
	}
	return s.awaitDone(ctx, j)
}

// auditVolunteers compares the trails of the real clients with the attempts of a job, or of each round of a chain.
func (s *soak) auditVolunteers(ctx context.Context, j *job) error {
	views := []protocol.JobView{j.view}
	if j.view.Chain != nil {
		views = make([]protocol.JobView, chainRounds)
		for i := range views {
			if err := s.Read(ctx, protocol.JobPath(task.RoundID(j.id, 0, uint32(i+1))), &views[i]); err != nil {
				return err
			}
		}
	}
	for _, view := range views {
		if _, err := s.auditAttempts(ctx, view); err != nil {
			return err
		}
	}
	return nil
}

// auditAttempts audits a job, and counts and returns its attempts.
func (s *soak) auditAttempts(ctx context.Context, view protocol.JobView) (map[task.AttemptID]protocol.AttemptView, error) {
	attempts, err := s.AuditJob(ctx, view)
	if err != nil {
		return nil, err
	}
	s.count(func(r *Report) {
		r.Growth.Stages += len(view.Levels)
		for _, a := range attempts {
			switch a.State {
			case "valid":
				r.Results[view.Project]++
			case "wrong":
				r.LiesRejected++
			}
		}
	})
	return attempts, nil
}
