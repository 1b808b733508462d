package desktop

import (
	"context"
	"time"

	"github.com/sheafgrid/sheaf/addons/commons/power"
	"github.com/sheafgrid/sheaf/addons/desktop/machine"
	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/lab/script"
)

// machineFlags replace the real machine with a simulation.
type machineFlags struct {
	Machine string        `help:"For tests: simulate the machine that this file describes, as in examples/machines." type:"path" placeholder:"FILE"`
	Day     time.Duration `help:"With --machine: how long a simulated day takes, such as 10m. It starts on Monday at 8:00." placeholder:"TIME"`
}

// sensors measure the conditions that the owner's rules depend on, on a real or a simulated machine.
type sensors interface {
	Feel(now time.Time, c *plan.Conditions) plan.Senses
	Known(now time.Time) plan.Sense
	Intensity(now time.Time) (grams int, from string) // the electricity's carbon intensity, and the source of that figure
	Run(ctx context.Context)                          // keeps the carbon intensity up to date
	Close()
}

// realMachine combines this machine's sensors with data about its electricity.
type realMachine struct {
	*machine.Machine
	*power.Power
}

// Feel returns the readings of both.
func (m realMachine) Feel(now time.Time, c *plan.Conditions) plan.Senses {
	return m.Power.Feel(now, c, m.Machine.Feel(now, c))
}

// openSensors returns the sensors of this machine, or a *script.Player if --machine is given.
func (f *machineFlags) openSensors(ctx context.Context, data string) (sensors, error) {
	switch {
	case f.Day != 0 && (f.Machine == "" || f.Day < time.Minute || f.Day > 24*time.Hour):
		return nil, terminal.Usagef("--day %s: the flag requires --machine and a duration of 1m to 24h", f.Day)
	case f.Machine == "":
		return realMachine{machine.Open(), power.New(data, remote.NewRandom())}, nil
	}
	b, err := fsutil.ReadSmall(ctx, f.Machine, script.MaxFile)
	if err != nil {
		return nil, terminal.Usagef("--machine: %w", err)
	}
	s, err := script.Parse(b, time.Local)
	if err != nil {
		return nil, terminal.Usagef("%s: %w", f.Machine, err)
	}
	return s.Play(time.Now(), f.Day), nil
}

// followScript reports a simulated machine's events until ctx is done. On a real machine, p is nil.
func followScript(ctx context.Context, p *script.Player, tell func(client.Event)) {
	if p == nil {
		return
	}
	for when, what := range p.Changes(time.Now()) {
		if !pace.Sleep(ctx, time.Until(when)) {
			return
		}
		if what != "" {
			tell(client.Event{Kind: client.EventMachine, Text: what})
		}
	}
}
