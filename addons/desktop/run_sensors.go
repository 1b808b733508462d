package desktop

import (
	"context"
	"iter"
	"time"

	"github.com/sheafgrid/sheaf/addons/commons/power"
	"github.com/sheafgrid/sheaf/addons/desktop/machine"
	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/terminal"
)

// machineFlags replace the real machine with a simulation.
type machineFlags struct {
	Machine string        `help:"For tests: simulate the machine that this file describes, as in examples/machines." type:"path" placeholder:"FILE" rare:""`
	Day     time.Duration `help:"With --machine: how long a simulated day takes, such as 10m. It starts on Monday at 8:00." placeholder:"TIME" rare:""`
}

// Sensors measure the conditions that the owner's rules depend on, on a real or a simulated machine.
type Sensors interface {
	Feel(now time.Time, c *plan.Conditions) plan.Senses
	Known(now time.Time) plan.Sense
	Intensity(now time.Time) (grams int, from string) // the electricity's carbon intensity, and the source of that figure
	Run(ctx context.Context)                          // keeps the carbon intensity up to date
	Close()
}

// Simulation is a machine that follows a script.
type Simulation interface {
	Sensors
	Awake(now time.Time) bool
	Changes(now time.Time) iter.Seq2[time.Time, string] // future events, each with a description or ""
}

// Lab implements the flags that exist for tests and demonstrations. The program must bind one for RunCommand.
type Lab interface {
	// Simulate plays the script in a file. Each simulated day lasts for day, or passes in real time if day is zero.
	Simulate(ctx context.Context, file string, day time.Duration) (Simulation, error)

	// Lie makes a client return wrong results for a percentage of tasks, after a number of honest ones.
	Lie(cfg *client.Config, percent int, seed, after uint64, model string) error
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

// openSensors returns the sensors of this machine, or a Simulation if --machine is given.
func (f *machineFlags) openSensors(ctx context.Context, data string, lab Lab) (Sensors, error) {
	switch {
	case f.Day != 0 && (f.Machine == "" || f.Day < time.Minute || f.Day > 24*time.Hour):
		return nil, terminal.Usagef("--day %s: the flag requires --machine and a duration of 1m to 24h", f.Day)
	case f.Machine == "":
		return realMachine{machine.Open(), power.New(data, remote.NewRandom())}, nil
	}
	return lab.Simulate(ctx, f.Machine, f.Day)
}

// followSimulation reports a simulated machine's events until ctx is done.
func (s *session) followSimulation(ctx context.Context) {
	if s.simulation == nil {
		return
	}
	for when, what := range s.simulation.Changes(time.Now()) {
		if !pace.Sleep(ctx, time.Until(when)) {
			return
		}
		if what != "" {
			s.tell(client.Event{Kind: client.EventMachine, Text: what})
		}
	}
}
