package doctor

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"os"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/addons/containers/container"
	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/manage"
	"github.com/sheafgrid/sheaf/addons/desktop/rules"
	"github.com/sheafgrid/sheaf/addons/desktop/service"
	"github.com/sheafgrid/sheaf/addons/desktop/steer"
	"github.com/sheafgrid/sheaf/addons/gpu"
	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/sandbox/child"
	"github.com/sheafgrid/sheaf/internal/sandbox/offload"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/task"
)

// checkSandbox runs a task, and reports which protections hold. Weak isolation does not keep a machine from computing,
// so it is not a failure. The running client may have been refused protections that this process gets.
func (d Doctor) checkSandbox(ctx context.Context, refusedToClient []string) {
	remedy := "Programs cannot run on this machine. Start the client from a terminal with --verbose for details; on old or hardened systems, the service may not be allowed to start processes."
	runner := sandbox.Runner{Command: d.Command}
	p, err := runner.Protection(ctx)
	if err == nil {
		err = runKnown(ctx, runner, request("short"))
	}
	if errors.Is(err, sandbox.ErrWallLimit) {
		err, remedy = errors.New("a small test program did not finish within a minute"), "Try again when the machine is less busy: Sheaf's tasks only use idle CPU time."
	}
	if err != nil {
		f := failed("sandbox", err, remedy)
		f.shared = shareableError(err)
		d.Report(f)
		return
	}
	d.Report(shareable("sandbox", "programs can run; besides WebAssembly, Sheaf uses %s", p.Method))
	var findings []Finding
	for _, a := range p.Attempts() {
		f := shareable("isolation", "%s: %s", a.Action, a.Verdict)
		f.Weak = a.Verdict != child.Blocked
		findings = append(findings, f)
	}
	missing := slices.Concat(p.Missing, sandbox.RefusedProtections(), refusedToClient)
	slices.Sort(missing)
	for _, text := range slices.Compact(missing) {
		findings = append(findings, Finding{Name: "isolation", OK: true, Weak: true, Text: text, shared: shareableError(errors.New(text))})
	}
	findings[len(findings)-1].Remedy = p.Advice()
	for _, f := range findings {
		d.Report(f)
	}
}

// checkNativeAsOwner runs CheckNative as the user who owns the data directory. Root's tasks run as nobody, who cannot
// enter that directory, and root is exempt from restrictions that apply to the client.
func checkNativeAsOwner(ctx context.Context, dir string) (f Finding) {
	limited, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	cmd := service.AsOwnerOf(limited, dir, "client", "doctor", "--only-native", "--json", "--data", dir)
	if cmd == nil {
		return CheckNative(ctx, dir)
	}
	out, err := cmd.Output()
	if err = cmp.Or(err, json.Unmarshal(out, &f)); err != nil {
		return passed("native", "not checked (%v); run this command as the owner of %s", err, dir)
	}
	return f
}

// CheckNative checks whether native programs and container images can run. If they cannot, that is a problem only if
// the owner has allowed them.
func CheckNative(ctx context.Context, dir string) Finding {
	r, err := rules.Load(manage.RulesFile(dir), &plan.Machine{})
	allowed := err == nil && len(r.Native) > 0
	if !fsutil.IsDir(dir) {
		dir = os.TempDir()
	}
	command, err := sandbox.ChildCommand()
	probes := steer.NewProbes(ctx, sandbox.Runner{Command: command, Eager: true, Native: container.Runtime{}}, dir)
	if err == nil {
		err = probes.Native()
	}
	switch {
	case err != nil && allowed:
		return failed("native", err, "Native programs are skipped until this is fixed; other programs still run.")
	case err != nil:
		return passed("native", "native programs cannot run here, but you have not allowed them anyway (%v)", err)
	}
	images := "images"
	err = probes.Image()
	if err == nil {
		images = "images of version 2"
		err = probes.Image2()
	}
	switch {
	case err != nil && allowed:
		return failed("native", err, "Container "+images+" are skipped until this is fixed; other programs still run.")
	case err != nil:
		return passed("native", "native programs can run if you allow them for a project, but container %s cannot (%v)", images, err)
	}
	return passed("native", "native programs can run if you allow them for a project; so can container images of up to %s (disk_mib)", quantity.BytesText(client.ImageRoom(&r)))
}

// checkGPUs tests the best GPU, and returns a finding about the client's use of it. running is nil
// unless a running client may use a GPU. A missing GPU is a problem only if the owner has allowed its use.
func (d Doctor) checkGPUs(ctx context.Context, r plan.Rules, running *control.Card) Finding {
	const name = "graphics"
	wanted, mode := r.When.Card, offload.Hardware
	if wanted.Always {
		mode = offload.Always
	}
	var best offload.Info
	lender, err := gpu.Helper{Eager: true}.Open(ctx, mode, r.Memory, func(error) {})
	if err == nil {
		best = lender.Status().Info
		lender.Close()
		d.Report(passed("gpu", "%s; it passed the self-test (%s)", best.Describe(), best.Driver))
	}
	switch {
	case err != nil && wanted.Allowed:
		return failed(name, err, "Tasks use the CPU until this is fixed. To disable the GPU: sheaf client set gpu=no")
	case err != nil:
		return passed(name, "off, and currently unavailable: %v", err)
	case !wanted.Allowed:
		f := passed(name, "off; %s could be used", best.Name)
		f.Remedy = "To allow it: sheaf client set gpu=yes"
		return f
	case running == nil:
		return passed(name, "%s is allowed. %s", best.Name, client.RoomText(new(r.Of(task.ClusterID{}))))
	case running.Failed:
		return failed(name, errors.New(running.Summary()),
			"To try again: sheaf client set gpu=no, then gpu=yes. A service must first be given access to the GPU: see docs/use/graphics-cards.md")
	}
	return passed(name, "%s", running.Summary())
}
