package doctor

import (
	"context"
	"fmt"
	"runtime"
	"strings"
	"time"

	"github.com/klauspost/cpuid/v2"

	"github.com/sheafgrid/sheaf/addons/desktop/machine"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
)

// selfTest reads the sensors, and runs real tasks on every engine.
func (d Doctor) selfTest(ctx context.Context) {
	d.checkSensors()
	type step struct {
		engine  sandbox.Engine
		subject string
		run     func(context.Context, sandbox.Runner) error
	}
	var steps []step
	for _, e := range sandbox.Engines() {
		steps = append(steps, step{e, "known results", testResults})
		if e != sandbox.EngineInterpreter { // too slow for the rest
			steps = append(steps, step{e, "programs that crash", testTraps},
				step{e, "limits on memory, time, work and output", testLimits}, step{e, "resuming from a checkpoint", testCheckpoint})
		}
	}
	steps = append(steps, step{sandbox.Engines()[0], "pausing and resuming", testPause})
	for i, s := range steps {
		began := time.Now()
		err := s.run(ctx, sandbox.Runner{Command: d.Command, Engine: s.engine, Eager: true})
		if ctx.Err() != nil {
			return
		}
		f := shareable(s.engine.String(), "test %d of %d: %s (%s)", i+1, len(steps), s.subject, time.Since(began).Round(10*time.Millisecond))
		if err != nil {
			f.OK, f.Text, f.shared = false, f.Text+": "+err.Error(), f.shared+": "+shareableError(err)
		}
		d.Report(f)
	}
}

// checkSensors reports readings, so that the owner can notice a wrong one. A missing sensor is not a fault.
func (d Doctor) checkSensors() {
	m := machine.Open()
	defer m.Close()
	known := m.Known(time.Now())
	time.Sleep(time.Second) // load is the difference between two readings
	s := m.Feel(time.Now(), &plan.Conditions{HeedUser: true, Battery: 1, Load: 1, Heat: 1, Unmetered: true})
	here := machine.ForTasks(known)
	d.Report(shareable("resources", "tasks can use %s and %s", terminal.Plural(here.Cores, "core"), quantity.BytesText(here.Memory)))
	readings := map[plan.Sense]string{
		plan.SenseUser: "no recent input", plan.SensePower: "plugged in", plan.SenseNetwork: "not metered",
		plan.SenseLoad: fmt.Sprintf("%d %%", s.Load), plan.SenseHeat: fmt.Sprintf("%d °C", s.Heat),
	}
	if !s.UsedAt.IsZero() {
		readings[plan.SenseUser] = fmt.Sprintf("last input %s ago", time.Since(s.UsedAt).Round(time.Second))
	}
	if s.Battery {
		readings[plan.SensePower] = fmt.Sprintf("on battery, %d %% charged", s.Charge)
	}
	if s.Metered {
		readings[plan.SenseNetwork] = "metered"
	}
	for sense := plan.SenseUser; sense&plan.AllSenses != 0; sense <<= 1 {
		switch {
		case s.Known&sense != 0 && readings[sense] != "":
			d.Report(shareable("sensor", "can tell %s: %s", sense, readings[sense]))
		case known&sense != 0:
			d.Report(shareable("sensor", "can tell %s", sense))
		default:
			d.Report(shareable("sensor", "cannot tell %s", sense))
		}
	}
}

// shareable is like passed, for a text that cannot contain personal data.
func shareable(name, format string, args ...any) Finding {
	f := passed(name, format, args...)
	f.shared = f.Text
	return f
}

// shareableError keeps the first lines of an error, which is where a crashed process gives its reason.
func shareableError(err error) string {
	lines := strings.Split(redact(err.Error()), "\n")
	return strings.Join(lines[:min(len(lines), 4)], "; ")
}

// ReportText returns a report that the owner can send to Sheaf's developers. Unless a check has provided a text without
// personal data, the report names it only if it failed: a bare "fine" would also cover a missing GPU that nobody wants.
func ReportText(version string, findings []Finding) string {
	var b strings.Builder
	fmt.Fprintf(&b, "Sheaf self-test\n\nversion     %s, built with %s\nsystem      %s on %s\nprocessor   %s\n\n",
		version, runtime.Version(), systemVersion(), runtime.GOARCH, cpuid.CPU.BrandName)
	for _, f := range findings {
		if !f.OK || f.shared != "" {
			fmt.Fprintln(&b, strings.TrimSpace(f.Heading()+" "+f.shared))
		}
	}
	return b.String()
}
