package cli

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/local"
	"github.com/sheafgrid/sheaf/publisher/software"
)

// ScriptFlags take the place of a job file's packages and runtime, for a script without a job file.
type ScriptFlags struct {
	Package []string `help:"For a script: the name or path of a pure-Python package. Can be repeated." sep:"none" placeholder:"NAME" group:"Software:" rare:""`
	Runtime string   `help:"Your own build of python.wasm for a script, or of llama.wasm for a file of requests." placeholder:"FILE" group:"Software:" rare:""`
}

// Python returns the tools for scripts. If no runtime is installed, they download it from the cluster. Commands that
// work on this machine use the zero ServerFlags.
func (f ServerFlags) Python(a *terminal.Terminal) software.PythonTools {
	tools := local.PythonTools(a.Warn)
	tools.Fetch = func(ctx context.Context, path string) error {
		from := f.orUsualServer()
		if len(from.Server) == 0 || len(f.Server) == 0 && fsutil.Exists(path) {
			return nil // local work waits for a cluster only if it must
		}
		s, err := from.Reader(a)
		if err != nil {
			return fmt.Errorf("requesting the runtime from the cluster: %w", err)
		}
		return s.FetchPython(ctx, path)
	}
	return tools
}

// orUsualServer gives a command that works on this machine the cluster in SHEAF_SERVER, if that is set.
func (f ServerFlags) orUsualServer() ServerFlags {
	if servers := os.Getenv("SHEAF_SERVER"); len(f.Server) == 0 && servers != "" {
		return ServerFlags{Server: strings.Split(servers, ","), Timeout: 10 * time.Second}
	}
	return f
}

// Results returns publisher.PlanOptions.Results, which connects when it is first called. here says that the results will
// be read on this machine.
func (f ServerFlags) Results(a *terminal.Terminal, here bool) func() (publisher.Source, error) {
	from := f.orUsualServer()
	if len(from.Server) == 0 {
		return nil
	}
	return sync.OnceValues(func() (publisher.Source, error) {
		s, err := from.Reader(a)
		if err != nil {
			return nil, err
		}
		if !here {
			return s.Source(), nil
		}
		err = (*sampleSize)(&s.Config.Sample).UnmarshalText([]byte(os.Getenv("SHEAF_SAMPLE")))
		return &checkedSource{Source: s.Source(), session: s}, err
	})
}

// Plan reads the files that a job or a chain names, with a progress bar, and prints any warnings. find is as in
// publisher.PlanOptions.
func (f ServerFlags) Plan(a *terminal.Terminal, file *publisher.ChainFile, find publisher.FindJob) (*publisher.ChainPlan, error) {
	return f.plan(a, file, find, nil)
}

// PlanHere is Plan for a job that will run on this machine. It builds no environment that the machine cannot run.
func (f ServerFlags) PlanHere(a *terminal.Terminal, file *publisher.ChainFile, find publisher.FindJob) (*publisher.ChainPlan, error) {
	return f.plan(a, file, find, local.CheckEnvironments)
}

func (f ServerFlags) plan(a *terminal.Terminal, file *publisher.ChainFile, find publisher.FindJob, check func(context.Context) error) (*publisher.ChainPlan, error) {
	tools, eraseBuild := EnvironmentTools(a)
	defer eraseBuild()
	tools.Check = check
	tools.CanRun = local.CanRunEnvironments
	draw, erase := a.ReadingBar()
	defer erase()
	return file.PlanWith(a.Context, publisher.PlanOptions{Python: f.Python(a), Environments: tools, Try: local.TryTask(a.Warn), Find: find, Results: f.Results(a, check != nil), Progress: draw, Warn: func(format string, args ...any) {
		erase()
		a.Warn(format, args...)
	}})
}
