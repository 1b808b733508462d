package processes

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/sheafgrid/sheaf/addons/containers/container"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

// Recompute runs every task of a job's level 0 on this machine, in the volunteers'
// sandbox, and returns the numbers of those whose accepted result is another.
func (f *Cluster) Recompute(ctx context.Context, jobFile string, job protocol.JobView) (wrong []uint64, err error) {
	file, err := publisher.Load(jobFile)
	if err != nil {
		return nil, err
	}
	plan, err := file.Plan(ctx)
	if err != nil {
		return nil, err
	}
	blobs, err := readBlobs(ctx, plan)
	if err != nil {
		return nil, err
	}
	command, err := sandbox.ChildCommand()
	if err != nil {
		return nil, err
	}
	runner := sandbox.Runner{Command: command, Eager: true, Native: container.Runtime{}, Code: sandbox.NewCodeCache(filepath.Join(f.Dir, "code"), 256<<20)}
	var mu sync.Mutex
	for from, last := uint64(0), false; !last; {
		var page protocol.ResultPage
		if err := f.Any(protocol.ResultsPath(job.Job, 0, from, protocol.MaxPage), &page); err != nil {
			return nil, err
		}
		g, ctx := errgroup.WithContext(ctx)
		g.SetLimit(runtime.NumCPU())
		for _, r := range page.Results {
			g.Go(func() error {
				t, err := plan.Spec.Task(job.Job, 0, r.Index, nil)
				if err != nil {
					return err
				}
				o, err := runner.Run(ctx, requestOf(&t, blobs), nil)
				if err != nil {
					return fmt.Errorf("recomputing task %d: %w", r.Index, err)
				}
				mu.Lock()
				defer mu.Unlock()
				if o.Exit != r.Exit || o.Outputs.Digest() != r.Output || o.Work != r.Work {
					wrong = append(wrong, r.Index)
				}
				return nil
			})
		}
		if err := g.Wait(); err != nil {
			return nil, err
		}
		from, last = page.Next, page.Done
	}
	slices.Sort(wrong)
	return wrong, nil
}

// readBlobs reads what a plan would upload.
func readBlobs(ctx context.Context, plan *publisher.Plan) (map[task.Digest]string, error) {
	blobs := map[task.Digest]string{}
	for i := range plan.Blobs {
		r, err := plan.Blobs[i].Open(ctx)
		if err != nil {
			return nil, err
		}
		b, err := io.ReadAll(r)
		if err != nil {
			return nil, err
		}
		if err := r.Close(); err != nil {
			return nil, err
		}
		blobs[plan.Blobs[i].Digest] = string(b)
	}
	return blobs, nil
}

// requestOf is a task as the sandbox runs it.
func requestOf(t *task.Task, blobs map[task.Digest]string) sandbox.Request {
	q := sandbox.Request{Module: []byte(blobs[t.Program]), Meter: t.Meter, Args: t.Args, Limits: t.Limits, Seed: t.Seed, Stdin: t.Stdin, Setup: t.Setup}
	for _, in := range t.Inputs {
		content := strings.NewReader(blobs[in.Blob][in.Offset : in.Offset+in.Length])
		q.Inputs = append(q.Inputs, sandbox.InputFile{Path: in.Path, Size: in.Length, Content: content})
	}
	return q
}
