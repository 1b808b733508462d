package trials

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/lab/processes"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// boincProject is a cluster of three that serves BOINC's clients.
type boincProject struct {
	*terminal.Terminal
	*processes.Cluster
}

// startBOINCProject starts coordinators, which serve this program to BOINC clients if enabled is set. The second result
// ends all.
func startBOINCProject(a *terminal.Terminal, enabled bool) (*boincProject, func(), error) {
	f, remove, err := processes.Temporary(a, "", "sheaf-boinc-")
	if err != nil {
		return nil, nil, err
	}
	f.HTTP.Timeout = time.Minute // the stories run beside other work
	p := &boincProject{Terminal: a, Cluster: f}
	if err := p.start(a.Context, enabled); err != nil {
		remove()
		return nil, nil, err
	}
	return p, remove, nil
}

func (p *boincProject) start(ctx context.Context, enabled bool) error {
	p.Say("Starting three coordinators")
	if err := p.AddExamples(); err != nil {
		return err
	}
	if !enabled {
		return p.AddCoordinators(ctx, 3)
	}
	if _, err := p.Command(ctx, "operator", "boinc", "sign", "signed", "--key", "boinc.key"); err != nil {
		return err
	}
	return p.AddCoordinators(ctx, 3, p.flags()...)
}

func (p *boincProject) flags() []string {
	return []string{"--boinc", "--boinc-application", filepath.Join(p.Dir, "signed")}
}

// address is what volunteers type.
func (p *boincProject) address() string { return p.Coordinators[0].URL + "/" }

func (p *boincProject) servers() string { return strings.Join(p.URLs(), ",") }

// submit submits a job of the example primes: so many tasks of so many numbers.
func (p *boincProject) submit(ctx context.Context, tasks, numbers uint64, replicate int, work string) (task.JobID, error) {
	const file = `name: primes
project: examples
program: examples/primes/count.wasm
args: ["{from}", "{to}"]
split: {range: {from: 0, to: %d, step: %d}}
check: {replicate: %d, max_attempts: 50}
limits: {work: %s, memory: 16MiB, output: 1KiB, wall: 30m, deadline: 1d}
`
	return p.SubmitText(ctx, fmt.Sprintf(file, tasks*numbers, numbers, replicate, work))
}

func (p *boincProject) hasEnded(id task.JobID, job *protocol.JobView) bool {
	return p.Any(protocol.JobPath(id), job) == nil && job.State != "running"
}
