//go:build js

package main

import (
	"context"
	"errors"
	"io"

	"github.com/sheafgrid/sheaf/internal/sandbox"
)

// maxRestarts is how often a task gets a new worker before it is handed back.
const maxRestarts = 2

// restarting is a sandbox that replaces a silent worker. The task resumes from its checkpoint, if it has one.
type restarting struct{ sandbox.Runner }

func (r restarting) Run(ctx context.Context, q sandbox.Request, onProgress func(sandbox.Progress)) (sandbox.Outcome, error) {
	wrote, output := false, q.Output
	q.Output = func(name string, size int64) (io.Writer, error) {
		wrote = true // a second run would add its outputs to these
		return output(name, size)
	}
	for restarts := 0; ; restarts++ {
		o, err := r.Runner.Run(ctx, q, onProgress)
		if !errors.Is(err, sandbox.ErrSilent) || wrote || restarts == maxRestarts {
			return o, err
		}
		tell("taskRestarted", true)
	}
}
