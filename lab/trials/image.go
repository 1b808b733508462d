package trials

import (
	"fmt"
	"io"
	"os/exec"
	"path/filepath"

	"github.com/sheafgrid/sheaf/addons/containers"
	"github.com/sheafgrid/sheaf/addons/containers/container"
	"github.com/sheafgrid/sheaf/addons/containers/image"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/lab/bench"
)

type benchImageCommand struct {
	Image   string   `arg:"" help:"A container image that has sh and /bin/true."`
	Command []string `arg:"" optional:"" help:"An additional command to compare, given after --. Its output must be deterministic, and it must not need /dev or /proc."`
	Runs    int      `help:"Number of runs per command, alternating between modes; the median is reported. 0: measure only startup." default:"7" range:"0 to 100" unit:"runs"`
}

// Help is printed below the flags.
func (*benchImageCommand) Help() string {
	return `Examples:

    sheaf-lab bench image analysis.tar --json
    sheaf-lab bench image analysis.tar -- Rscript -e "sum(sin(1:5e7))"

Startup time is measured with an empty task, from request to response, with its image already unpacked. Two shell loops then run both as tasks and under unshare --root on the same files: one computes, and the other starts 1,000 processes. Their CPU times are compared, including all sandbox overhead. Takes about a minute. Linux only.`
}

// Run measures.
func (c *benchImageCommand) Run(a *terminal.Terminal) error { return conduct(a, c.measure) }

func (c *benchImageCommand) measure(t *trial) {
	ctx := t.Context
	s := localSandbox{trial: t, runner: sandbox.Runner{Command: get(sandbox.ChildCommand()), Eager: true, Native: container.Runtime{}}}
	must(containers.TryNative(ctx, s.runner))
	if _, err := exec.LookPath("unshare"); err != nil && c.Runs > 0 {
		failf("unshare is needed for the comparison; install util-linux, or measure only startup with --runs 0")
	}

	t.Say("Reading and unpacking %s.", c.Image)
	saved, dir := get(image.Read(ctx, c.Image, func(int64, int64) {})), filepath.Join(t.tempDir(), "image")
	unpacking := timed(func() {
		must(image.Unpack(ctx, &saved.Manifest, dir, func(l image.Layer) (io.ReadCloser, error) { return saved.Open(ctx, l) }))
	})
	t.record("unpack_s", unpacking.Seconds(), "for "+quantity.BytesText(saved.Unpacked))
	s.request = bench.Request(saved.Encode(), 1<<30)
	s.request.Meter = saved.Meter()
	s.request.Image = dir
	s.timeStart([]string{"/bin/true"})

	compare := func(name string, command []string) {
		if c.Runs == 0 || len(command) == 0 {
			return
		}
		s.compare(name, c.Runs, command, func() *exec.Cmd {
			cmd := exec.CommandContext(ctx, "unshare", append([]string{"--map-root-user", "--root", filepath.Join(dir, image.RootName), "--"}, command...)...)
			cmd.Env = saved.Variables()
			return cmd
		})
	}
	compare("computing", shellLoop(1_000_000, "x=$((x * 75 % 65537))"))
	compare("processes", shellLoop(1000, "/bin/true"))
	compare("command", c.Command)
}

// shellLoop is a command that does something so many times.
func shellLoop(times int, body string) []string {
	return []string{"sh", "-ec", fmt.Sprintf(`i=0 x=1; while [ $i -lt %d ]; do %s; i=$((i + 1)); done; echo $x`, times, body)}
}
