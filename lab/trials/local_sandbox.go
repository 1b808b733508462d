package trials

import (
	"bytes"
	"cmp"
	"fmt"
	"os/exec"
	"runtime"

	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/lab/figures"
)

// startRuns is how often a start is timed.
const startRuns = 21

// localSandbox runs a program as a volunteer's client does.
type localSandbox struct {
	*trial
	runner  sandbox.Runner
	request sandbox.Request
}

func (s localSandbox) run(args []string) sandbox.Outcome {
	s.request.Args = args
	o := get(s.runner.Run(s.Context, s.request, nil))
	if o.Exit != 0 {
		failf("the task ended with %s: %s", o.Exit, o.Diagnostic)
	}
	return o
}

// timeStart reports how long a task takes that does next to nothing.
func (s localSandbox) timeStart(args []string) {
	s.record("start_ms", medianOf(startRuns, func() float64 { return figures.Millis(timed(func() { s.run(args) })) }), "to start a task (median)")
}

// compare alternates between a task and a command that must print the same. It reports and returns the ratio of their CPU times.
func (s localSandbox) compare(name string, runs int, args []string, outside func() *exec.Cmd) float64 {
	var seconds []float64 // outside
	ratio := medianOf(runs, func() float64 {
		o, cmd := s.run(args), outside()
		var complaint bytes.Buffer
		cmd.Stderr = &complaint
		want, err := cmd.Output()
		if err != nil {
			failf("%s, outside the sandbox: %w: %s", name, cmp.Or(s.Context.Err(), err), terminal.Printable(complaint.String()))
		}
		if runtime.GOOS == "windows" {
			want = bytes.ReplaceAll(want, []byte("\r"), nil)
		}
		if !bytes.Equal(bytes.Join(o.Contents, nil), want) {
			failf("%s prints different output inside and outside the sandbox; it must be deterministic, and write no files", name)
		}
		seconds = append(seconds, figures.CPUOf(cmd).Seconds())
		return o.CPU.Seconds() / figures.CPUOf(cmd).Seconds()
	})
	s.record(name, ratio, fmt.Sprintf("times the %.2f s of CPU time outside the sandbox (medians)", figures.Median(seconds)))
	return ratio
}
