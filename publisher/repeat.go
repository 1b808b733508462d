package publisher

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"reflect"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/task"
)

// repeatFile is the job file in a fetched directory. It stands for the stored specification, since only that gives the same
// tasks in every later version. Its text is part of the directory's format.
const repeatFile = `# This file stands for the job whose results are in this directory. Do not edit it.
#
#   manifest.json   "spec" has the job's program, arguments, inputs, parameters and limits.
#                   A chain has one for each of its jobs, under steps/.
#   inputs/         the scripts and other inputs, under the paths that the tasks saw
#   blobs/          the programs, runtimes and remaining files, under their SHA-256 digests
#
# To compute all results again, and compare the result root:   sheaf job run job.yaml
# To check the files, and recompute a random sample:           sheaf verify . --sample 300
repeat: fetched
`

// errRepeatFile is what Load says about that file. LoadChain accepts it.
var errRepeatFile = errors.New("this job file repeats a fetched job exactly, so it cannot be changed or submitted; use sheaf job run without further options")

// loadRepeat returns a ChainFile whose steps only stand for those of the job or the chain in a fetched directory. It
// accepts the directory or its job file.
func loadRepeat(dir string) (*ChainFile, error) {
	if !fsutil.IsDir(dir) {
		dir = filepath.Dir(dir)
	}
	c := &ChainFile{fetched: dir}
	if !IsChainFolder(dir) {
		c.Steps = []*JobFile{{}}
		return c, nil
	}
	f, err := ReadChainFolder(dir)
	if err != nil {
		return nil, err
	}
	for range f.Chain.Steps {
		c.Steps = append(c.Steps, &JobFile{Step: &StepFile{}})
	}
	return c, nil
}

// planRepeat plans the job or the chain in a fetched directory, after verifying the directory.
func (c *ChainFile) planRepeat(ctx context.Context) (*ChainPlan, error) {
	if !reflect.DeepEqual(c.Steps[0].spec(), new(JobFile).spec()) { // the caller has set limits or the like
		return nil, errRepeatFile
	}
	if IsChainFolder(c.fetched) {
		return planFetchedChain(ctx, c.fetched)
	}
	if _, err := Verify(ctx, c.fetched, VerifyOptions{}); err != nil {
		return nil, err
	}
	job, err := ReadJobFolder(c.fetched)
	if err != nil {
		return nil, err
	}
	blobs, err := job.Inputs()
	p := &ChainPlan{Chain: task.Chain{Steps: []task.Step{{Job: *job.Spec}}}, single: true}
	p.add(&Plan{Spec: *job.Spec, Blobs: blobs, fetched: true})
	return p, err
}

func planFetchedChain(ctx context.Context, dir string) (*ChainPlan, error) {
	if _, err := VerifyChain(ctx, dir, VerifyOptions{}); err != nil {
		return nil, err
	}
	f, err := ReadChainFolder(dir)
	if err != nil {
		return nil, err
	}
	if !Done.Is(f.Manifest.State) {
		return nil, fmt.Errorf("the chain in %s has not finished, so it cannot be repeated; fetch it again when it is done", dir)
	}
	blobs, err := f.Inputs()
	p := &ChainPlan{Chain: *f.Chain, Blobs: blobs}
	for i := range f.Chain.Steps {
		p.steps = append(p.steps, &Plan{Spec: task.JobSpec{Results: f.outsideResults(i, 1)}, Blobs: blobs, fetched: true})
	}
	return p, err
}

// OutsideResults returns the files that a step reads from a job outside the chain. Only the plan of a fetched chain has
// them.
func (p *ChainPlan) OutsideResults(step int, l task.Link) []task.Input {
	return linked(&p.steps[step].Spec, l)
}
