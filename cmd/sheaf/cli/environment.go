package cli

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/software"
)

// EnvironmentFlags set or override a job's requirements.
type EnvironmentFlags struct {
	Requirements string   `help:"The packages that the job needs: a requirements.txt, pyproject.toml, environment.yml or sheaf.lock." placeholder:"FILE" group:"Software:"`
	With         []string `help:"A package that the job needs, such as scipy or 'numba>=0.60'. Can be repeated." sep:"none" placeholder:"PACKAGE" group:"Software:"`
	Native       bool     `help:"Run the script in a native environment, even if WebAssembly would do." group:"Software:" rare:""`
	Upgrade      bool     `help:"Resolve the requirements and models again, instead of keeping the versions of the last run." group:"Software:" rare:""`
	Publish      []string `help:"Allow this private or local package, or gated model, to be uploaded to a cluster, where volunteers can read it. Can be repeated." placeholder:"NAME" group:"Software:" rare:""`
}

// Wanted returns the requirements that the flags describe.
func (f EnvironmentFlags) Wanted() software.Requirements {
	return software.Requirements{File: f.Requirements, Packages: f.With, Native: f.Native, Upgrade: f.Upgrade, Publish: f.Publish}
}

// Override applies the flags to job files. In a chain, it skips the steps that cannot have requirements.
func (f EnvironmentFlags) Override(steps ...*publisher.JobFile) (err error) {
	wanted := f.Wanted()
	if wanted.File != "" {
		wanted.File, err = filepath.Abs(wanted.File) // a job file's own paths start in its directory
	}
	for _, step := range steps {
		if len(steps) == 1 || step.Requirements.Given() || software.Interpreter(step.Program) != "" {
			step.Requirements = step.Requirements.With(wanted)
		}
	}
	return err
}

// EnvironmentTools names each step of a build on standard error, and draws a bar on a terminal. Call erase afterwards.
func EnvironmentTools(a *terminal.Terminal) (tools software.EnvironmentTools, erase func()) {
	draw, erase := a.Progress()
	var mu sync.Mutex
	announced := map[string]bool{}
	tools.Progress = func(step string, done, total int) {
		mu.Lock()
		defer mu.Unlock()
		if !announced[step] {
			announced[step] = true
			erase()
			a.Warn("%s", strings.ToLower(step[:1])+step[1:])
		}
		if total > 0 {
			draw(uint64(done), uint64(total))
		}
	}
	tools.Say = func(format string, args ...any) {
		erase()
		if !a.JSON {
			a.Warn(format, args...)
		}
	}
	return tools, erase
}

// AskToPublish returns the function for publisher.Plan.Consent, which is nil if nobody is there to ask.
func AskToPublish(a *terminal.Terminal) func(software.Package) error {
	if !a.CanAsk() {
		return nil
	}
	return func(p software.Package) error {
		question := fmt.Sprintf("%s %s comes from %s. Volunteers will get a copy, and so will everyone if the job is published. Upload it?", p.Name, p.Version, p.Private)
		return a.Ask(question, errors.New("nothing was uploaded"))
	}
}
