package trials

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/sheafgrid/sheaf/addons/containers"
	"github.com/sheafgrid/sheaf/addons/containers/container"
	"github.com/sheafgrid/sheaf/addons/containers/image"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/lab/bench"
	"github.com/sheafgrid/sheaf/lab/figures"
)

type benchImageCommand struct {
	Image   string   `arg:"" help:"A container image that has sh and /bin/true."`
	Command []string `arg:"" optional:"" help:"An additional command to compare, given after --. Its output must be deterministic, and it must not need /dev or /proc."`
	Runs    int      `help:"Number of runs per command, alternating between modes; the median is reported. 0: measure only startup." default:"7"`
}

// Help is printed below the flags.
func (*benchImageCommand) Help() string {
	return `Examples:

    sheaf-lab bench image analysis.tar --json
    sheaf-lab bench image analysis.tar -- Rscript -e "sum(sin(1:5e7))"

Startup time is measured with an empty task, from request to response, with its image already unpacked. Two shell loops then run both as tasks and under unshare --root on the same files: one computes, and the other starts 1,000 processes. Their CPU times are compared, including all sandbox overhead. Takes about a minute. Linux only.`
}

// imageResult is the last line of --json.
type imageResult struct {
	OK          bool               `json:"ok"`
	Unpacked    int64              `json:"unpacked_bytes"`
	Unpack      float64            `json:"unpack_s"`
	Start       float64            `json:"start_ms"`
	NativeStart float64            `json:"native_start_ms"`      // of a static program without an image
	Outside     map[string]float64 `json:"outside_s,omitempty"`  // CPU time by command
	VsOutside   map[string]float64 `json:"vs_outside,omitempty"` // the same as a task, outside is 1
	Sandbox     map[string]float64 `json:"sandbox_ms,omitempty"` // of a task's CPU time, what starting and watching it took
}

// imageBench runs commands in an image as a volunteer's client does.
type imageBench struct {
	*terminal.Terminal
	runner  sandbox.Runner
	request sandbox.Request
	image   *image.Saved
	result  imageResult
}

// Run measures.
func (c *benchImageCommand) Run(a *terminal.Terminal) error {
	if err := terminal.InRange("--runs", int64(c.Runs), 0, 100, "runs"); err != nil {
		return err
	}
	command, err := sandbox.ChildCommand()
	if err != nil {
		return err
	}
	b := &imageBench{Terminal: a, runner: sandbox.Runner{Command: command, Eager: true, Native: container.Runtime{}}, result: imageResult{OK: true}}
	if err := containers.TryNative(a.Context, b.runner); err != nil {
		return err
	}
	if _, err := exec.LookPath("unshare"); err != nil && c.Runs > 0 {
		return errors.New("unshare is needed for the comparison; install util-linux, or measure only startup with --runs 0")
	}
	dir, err := os.MkdirTemp("", "sheaf-image-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if err = b.unpack(a.Context, c.Image, filepath.Join(dir, "image")); err == nil {
		err = b.starts(a.Context)
	}
	if err == nil && c.Runs > 0 {
		err = b.commands(a.Context, c.Command, c.Runs)
	}
	if err == nil {
		a.Print(b.result)
	}
	return err
}

func (b *imageBench) unpack(ctx context.Context, path, dir string) (err error) {
	b.Say("Reading and unpacking %s.", path)
	if b.image, err = image.Read(ctx, path, func(int64, int64) {}); err != nil {
		return err
	}
	began := time.Now()
	err = image.Unpack(ctx, &b.image.Manifest, dir, func(l image.Layer) (io.ReadCloser, error) { return b.image.Open(ctx, l) })
	if err != nil {
		return err
	}
	r := &b.result
	r.Unpacked, r.Unpack = b.image.Unpacked, terminal.Round(time.Since(began).Seconds(), 1)
	b.Say("  unpacking  %.1f s for %s", r.Unpack, quantity.BytesText(r.Unpacked))
	b.request = bench.Request(b.image.Encode(), 1<<30)
	b.request.Meter, b.request.Image = b.image.Meter(), dir
	return nil
}

// run runs a command as a task.
func (b *imageBench) run(ctx context.Context, command ...string) (sandbox.Outcome, error) {
	q := b.request
	q.Args = command
	o, err := b.runner.Run(ctx, q, nil)
	if err == nil && o.Exit != 0 {
		err = fmt.Errorf("as a task, %s ended with %s: %s", command[0], o.Exit, o.Diagnostic)
	}
	return o, err
}

func (b *imageBench) starts(ctx context.Context) error {
	var inImage, native []float64
	for range helloRuns {
		began := time.Now()
		if _, err := b.run(ctx, "/bin/true"); err != nil {
			return err
		}
		between := time.Now()
		if err := containers.TryNative(ctx, b.runner); err != nil {
			return err
		}
		inImage, native = append(inImage, figures.Millis(between.Sub(began))), append(native, figures.Millis(time.Since(between)))
	}
	r := &b.result
	r.Start = terminal.Round(figures.Median(inImage), 1)
	r.NativeStart = terminal.Round(figures.Median(native), 1)
	b.Say("  start      %.0f ms; %.0f ms for a static program without an image (medians of %d)", r.Start, r.NativeStart, helloRuns)
	return nil
}

// shellLoop is a command that does something so many times.
func shellLoop(times int, body string) []string {
	return []string{"sh", "-ec", fmt.Sprintf(`i=0 x=1; while [ $i -lt %d ]; do %s; i=$((i + 1)); done; echo $x`, times, body)}
}

func (b *imageBench) commands(ctx context.Context, own []string, runs int) error {
	r := &b.result
	r.Outside, r.VsOutside, r.Sandbox = map[string]float64{}, map[string]float64{}, map[string]float64{}
	for _, c := range []struct {
		name  string
		words []string
	}{
		{"computing", shellLoop(1_000_000, "x=$((x * 75 % 65537))")},
		{"processes", shellLoop(1000, "/bin/true")},
		{"command", own},
	} {
		if len(c.words) == 0 {
			continue
		}
		var times, ratios, added []float64
		for range runs {
			outside, o, err := b.pair(ctx, c.words)
			if err != nil {
				return err
			}
			times, ratios = append(times, outside.Seconds()), append(ratios, o.CPU.Seconds()/outside.Seconds())
			added = append(added, figures.Millis(o.CPU-time.Duration(o.Work)))
		}
		r.Outside[c.name] = terminal.Round(figures.Median(times), 2)
		r.VsOutside[c.name] = terminal.Round(figures.Median(ratios), 3)
		r.Sandbox[c.name] = terminal.Round(figures.Median(added), 1)
		b.Say("  %-10s %.3f times the %.2f s of CPU time outside the sandbox, with %.0f ms for the sandbox itself", c.name, r.VsOutside[c.name], r.Outside[c.name], r.Sandbox[c.name])
	}
	return nil
}

// pair runs a command both ways, and returns its CPU time outside, and its outcome as a task.
func (b *imageBench) pair(ctx context.Context, command []string) (outside time.Duration, o sandbox.Outcome, err error) {
	if o, err = b.run(ctx, command...); err != nil {
		return 0, o, err
	}
	root := filepath.Join(b.request.Image, image.RootName)
	cmd := exec.CommandContext(ctx, "unshare", append([]string{"--map-root-user", "--root", root, "--"}, command...)...)
	var complaint bytes.Buffer
	cmd.Env, cmd.Stderr = b.image.Variables(), &complaint
	want, err := cmd.Output()
	if err != nil {
		return 0, o, fmt.Errorf("%s under unshare: %w: %s", command[0], cmp.Or(ctx.Err(), err), terminal.Printable(complaint.String()))
	}
	if !bytes.Equal(bytes.Join(o.Contents, nil), want) {
		return 0, o, fmt.Errorf("%s prints different output inside and outside the sandbox; choose a deterministic command that writes no files", command[0])
	}
	return figures.CPUOf(cmd), o, nil
}
