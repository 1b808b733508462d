package processes

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/sheafgrid/sheaf/examples"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// SubmitJob submits a job from a file in the fleet's folder. It is public, because the laboratory watches it without a key.
func (f *Cluster) SubmitJob(ctx context.Context, file, keyFile string) (id task.JobID, err error) {
	last, err := f.Command(ctx, "job", "submit", file, "--public", "--json", "--server", strings.Join(f.URLs(), ","), "--account", keyFile)
	if err != nil {
		return id, err
	}
	var submitted struct {
		Job task.JobID `json:"job"`
	}
	if err := json.Unmarshal(last, &submitted); err != nil {
		return id, fmt.Errorf("job submit printed %q: %w", last, err)
	}
	return submitted.Job, nil
}

// SubmitText submits the text of a job file with the key in publisher.key.
func (f *Cluster) SubmitText(ctx context.Context, text string) (task.JobID, error) {
	if err := os.WriteFile(filepath.Join(f.Dir, "job.yaml"), []byte(text), 0o644); err != nil {
		return task.JobID{}, err
	}
	return f.SubmitJob(ctx, "job.yaml", filepath.Join(f.Dir, "publisher.key"))
}

// AddExamples writes the example jobs to the directory "examples".
func (f *Cluster) AddExamples() error {
	return os.CopyFS(filepath.Join(f.Dir, "examples"), examples.Files())
}

// JobSpec reads a job's specification.
func (f *Cluster) JobSpec(url string, job task.JobID) (*task.JobSpec, error) {
	b, err := f.Get(url + protocol.SpecPath(job))
	if err != nil {
		return nil, err
	}
	return protocol.DecodeSpec(b)
}
