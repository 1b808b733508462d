package serve

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/addons/tables"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/local"
	"github.com/sheafgrid/sheaf/task"
)

// job answers a file of requests.
type job struct {
	name, model   string
	requests, dir string            // the file, and a directory for the results
	lines         map[string]uint64 // the line of each custom_id, from 1
	session       *cli.Session      // nil without a cluster

	results   *publisher.JobFolder // set by run, like the following
	statement string
	cancelled bool
}

// noGoodRequest precedes the reason, in the planner's error for a file that has only bad requests.
const noGoodRequest = "every request would fail, such as request 1: "

// prepare fetches and tries the models, and connects to the cluster if there is one.
func (s *server) prepare(ctx context.Context) (err error) {
	requests := filepath.Join(s.work, "trial.jsonl")
	if err := os.WriteFile(requests, []byte(`{"custom_id": "a", "url": "/v1/completions", "body": {"prompt": "a"}}`), 0o600); err != nil {
		return err
	}
	for _, model := range s.Model {
		plan, err := s.plan(ctx, &job{name: "trial", model: model, requests: requests}, s.a.Stderr)
		if err == nil && len(s.Server) > 0 {
			err = plan.Consent(nil)
		}
		if err != nil && !strings.Contains(err.Error(), noGoodRequest) { // a model for embeddings refuses it
			return err
		}
	}
	if len(s.Server) == 0 {
		s.a.Warn("computing on this machine; to use a cluster, add --server")
		s.width = 1
		s.runner, err = local.NewRunner(s.a.Warn)
		return err
	}
	s.width = 8
	s.forBatches, err = s.Connect(s.a)
	if err != nil {
		return err
	}
	s.forBatches.WillWait()
	s.forCalls, err = s.Connect(s.a)
	if err != nil {
		return err
	}
	s.stream, err = s.forCalls.WillStream(ctx, s.work, nil)
	return err
}

func (s *server) plan(ctx context.Context, j *job, remarks io.Writer) (*publisher.ChainPlan, error) {
	a := &terminal.Terminal{Context: ctx, Stdout: io.Discard, Stderr: remarks}
	flags := tables.JobFlags{File: j.requests, Model: []string{j.model}, Chunksize: s.Chunksize}
	flags.Publish, flags.PublicAfter = s.Publish, s.PublicAfter
	file, err := flags.Load(a, s.Python(a))
	if err != nil {
		return nil, err
	}
	file.Job().Name = j.name
	return s.Plan(a, file, nil)
}

// run gets a job's checked results, and continues an earlier run of the same name. If wanted ends, it cancels the job, and
// gets the results so far. If ctx ends, it leaves a batch's job for a later run.
func (s *server) run(ctx, wanted context.Context, j *job) (err error) {
	if j.session == nil {
		err = s.runHere(ctx, wanted, j)
	} else {
		err = s.runOnCluster(ctx, wanted, j)
	}
	if err != nil {
		return err
	}
	j.results, err = publisher.SalvageJobFolder(j.dir)
	if err != nil {
		return err
	}
	m := j.results.Manifest
	j.cancelled = !publisher.Done.Is(m.State)
	if m.Statement != nil {
		j.statement = cli.Worded(*m.Statement).Text
	}
	return nil
}

func (s *server) runHere(ctx, wanted context.Context, j *job) error {
	plan, err := s.plan(wanted, j, io.Discard)
	if err != nil {
		return err
	}
	work, err := local.Open(plan, local.Options{})
	if err != nil {
		return err
	}
	err = work.Run(wanted, s.runner, runtime.GOMAXPROCS(0), local.Watcher{})
	if err == nil || wanted.Err() != nil {
		err = work.Save(ctx, j.dir)
	}
	return cmp.Or(err, work.Close(ctx.Err() != nil))
}

func (s *server) runOnCluster(ctx, wanted context.Context, j *job) error {
	id, err := s.submit(ctx, wanted, j)
	if err != nil {
		return err
	}
	_, err = j.session.Await(wanted, id, nil)
	if wanted.Err() != nil && ctx.Err() == nil {
		err = j.session.Cancel(ctx, id)
	}
	if ctx.Err() != nil && j.session == s.forCalls { // no later run wants these answers
		briefly, stop := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
		defer stop()
		return cmp.Or(j.session.Cancel(briefly, id), ctx.Err())
	}
	if err != nil {
		return err
	}
	view, err := j.session.KeptJob(ctx, id)
	if err != nil {
		return err
	}
	err = j.session.Download(ctx, view, j.dir, publisher.FetchOptions{WithoutInputs: true})
	if publisher.CodeOf(err) == publisher.CodeUnchecked { // the error ends by naming a flag
		return fmt.Errorf("%w to sheaf job fetch %s", err, id)
	}
	return err
}

// submit submits a job, unless the account has one of its name.
func (s *server) submit(ctx, wanted context.Context, j *job) (none task.JobID, _ error) {
	found, err := j.session.Find(ctx, j.name)
	if err == nil && j.session.Owns(found[0]) {
		return found[0].Job, nil
	}
	if err != nil && publisher.CodeOf(err) != publisher.CodeUnknownName {
		return none, err
	}
	plan, err := s.plan(wanted, j, io.Discard)
	if err != nil {
		return none, err
	}
	return j.session.SubmitChain(ctx, plan, 0, s.a.Warn)
}
