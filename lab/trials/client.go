package trials

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/internal/platform/usage"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/lab/desk"
	"github.com/sheafgrid/sheaf/lab/figures"
	"github.com/sheafgrid/sheaf/lab/processes"
	"github.com/sheafgrid/sheaf/lab/system"
)

type benchClientCommand struct {
	Rounds int `help:"Number of times to pause the client." default:"100" range:"1 to 10000" unit:"rounds"`
	Idle   int `help:"Seconds to observe the idle client." default:"30" range:"1 to 3600" unit:"seconds"`
	Kills  int `help:"Also kill the client with SIGKILL and restart it this many times." default:"0" range:"0 to 10000" unit:"times"`
}

// Help is printed below the flags.
func (*benchClientCommand) Help() string {
	return `Example:

    sheaf-lab bench client --json

Starts a coordinator and a volunteer as local processes, with a task on every CPU. It measures how long tasks keep running after sheaf client pause, according to the kernel's CPU accounting; the same delay after a key press, using a mock GNOME on a private message bus; and the client's own resource use after a minute of idling. Linux only. With --kills, a client is killed at random moments and restarted: no task may be lost, and no recorded result may be recomputed. Exit code 1 unless every task stopped within a second.`
}

// clientTest is one volunteer that is paused again and again.
type clientTest struct {
	*cluster
	client *processes.Process
}

// Run measures.
func (c *benchClientCommand) Run(a *terminal.Terminal) error { return conduct(a, c.measure) }

func (c *benchClientCommand) measure(t *trial) {
	if runtime.GOOS != "linux" {
		failf("this benchmark needs Linux to measure per-process CPU time")
	}
	f := t.newCluster(1)
	f.Polite = true
	// The tasks take longer than the measurement.
	busy := f.submit(primesJob, uint64(64e12), uint64(1e12), "replicate: 1", "work: 900000G, memory: 64MiB, output: 1KiB, wall: 10h, deadline: 20h")
	v := clientTest{f, get(f.AddClient("volunteer", "--cores", fmt.Sprint(runtime.NumCPU())))}
	v.pause(c.Rounds)
	v.comeBack(c.Rounds)
	f.asPublisher("job", "cancel", busy.String())
	v.idle(time.Duration(c.Idle) * time.Second)
	if c.Kills > 0 {
		v.kills(c.Kills)
	}
}

// running is how many tasks the client says run.
func (t clientTest) running() (n int) {
	s, err := control.Ask(t.Context, t.DataOf(t.client), nil)
	if err != nil {
		return 0
	}
	for _, one := range s.Tasks {
		if one.Runs {
			n++
		}
	}
	return n
}

func (t clientTest) steer(paused bool) error {
	_, err := control.Ask(t.Context, t.DataOf(t.client), &control.Change{Paused: &paused})
	return err
}

// pause measures how long tasks go on after the client is told to pause.
func (t clientTest) pause(rounds int) {
	var delays []float64
	for range rounds {
		asked := make(chan error, 1)
		delays = append(delays, t.untilStill(func() { go func() { asked <- t.steer(true) }() }))
		must(<-asked)
		must(t.steer(false))
		t.sleep(50 * time.Millisecond)
	}
	t.judgeDelays("pause", delays, 100)
}

// comeBack measures how long tasks go on when somebody comes back to the machine: a client asks a
// desktop that says so, as it asks GNOME. Where there is no message bus it is left out.
func (t clientTest) comeBack(rounds int) {
	d, err := desk.Open(t.tempDir())
	if errors.Is(err, desk.ErrNoBus) {
		t.Say("Skipping the key press measurement: %v.", err)
		return
	}
	must(err)
	defer d.Close()
	t.client.Kill()
	must(os.Setenv("DBUS_SESSION_BUS_ADDRESS", d.Address)) // of the processes that follow
	must(t.Start(t.client))
	t.await(time.Minute, "the client to answer", func() bool { return t.steer(false) == nil })
	t.sheaf("client", "set", "cores_in_use=0", "in_use_for=1s", "--data", t.DataOf(t.client))
	var delays []float64
	for range rounds {
		delays = append(delays, t.untilStill(func() { d.Use(time.Now().Add(time.Hour)) })) // and stays for a while
		d.Use(time.Now().Add(-time.Hour))
	}
	t.judgeDelays("key", delays, 99)
}

// judgeDelays reports how many milliseconds tasks went on after an event. A percentile of them must be at most a second.
func (t clientTest) judgeDelays(event string, delays []float64, percentile int) {
	slices.Sort(delays)
	t.record(event+"_ms_p50", figures.Median(delays), "until all tasks have stopped (median)")
	t.record(event+"_ms_max", slices.Max(delays), "")
	if late := delays[(len(delays)-1)*percentile/100]; late > 1000 {
		t.problem("tasks ran for %.0f ms after a %s", late, event)
	}
}

// stillFor is how long nothing may run before it counts as stopped, when the client says so, too.
const stillFor = 50 * time.Millisecond

// untilStill does something, and returns how many milliseconds later the last task still ran.
func (t clientTest) untilStill(do func()) float64 {
	var guests []int
	t.await(time.Minute, "tasks to run", func() bool {
		guests, _ = system.Children(t.Pid(t.client)) // none are too few, too
		return t.running() == runtime.NumCPU() && len(guests) >= runtime.NumCPU()
	})
	began := time.Now()
	do()
	last, before := began, system.Ran(guests)
	for (time.Since(last) < stillFor || t.running() > 0) && time.Since(began) < 10*time.Second {
		t.sleep(time.Millisecond)
		if now := system.Ran(guests); now != before {
			last = time.Now()
			before = now
		}
	}
	return figures.Millis(last.Sub(began))
}

// settled is after how long without work a client calls as rarely as it ever does.
const settled = 70 * time.Second

// idle watches the client when it has had nothing to do for a while.
func (t clientTest) idle(length time.Duration) {
	t.sleep(settled)
	before := get(usage.Of(t.Pid(t.client)))
	t.sleep(length)
	after := get(usage.Of(t.Pid(t.client)))
	t.record("idle_cpu_percent", 100*(after.CPU-before.CPU).Seconds()/length.Seconds(), "of one core")
	t.record("idle_rss_mb", float64(after.Resident)/1e6, "")
}

// kills kills a client at random moments, has it go on each time, and looks what became of the tasks that it had.
func (t clientTest) kills(n int) {
	t.client.Kill()
	t.Clients = nil
	const numbers = 20_000_000 // some tenths of a second
	tasks := 3 * n
	id := t.submit(primesJob, uint64(tasks)*numbers, numbers, "replicate: 1", "work: 9000M, memory: 64MiB, output: 1KiB, wall: 10m, deadline: 10h")
	p := get(t.AddClient("survivor", "--cores", "2", "--json"))
	for range n {
		t.sleep(rand.N(time.Second))
		p.Kill()
		must(t.Start(p))
	}
	job := t.awaitDone(10*time.Minute, id)
	p.Kill()
	if attempts := len(get(t.Attempts(job))); attempts != tasks {
		t.problem("%d tasks took %d attempts, so some were lost", tasks, attempts)
	}
	computed := map[uint64]bool{}
	for line := range bytes.Lines(get(os.ReadFile(p.Log))) {
		var e struct {
			Event client.EventKind
			Index uint64
		}
		switch {
		case json.Unmarshal(line, &e) != nil: // it was killed in the middle of a line
		case e.Event == client.EventComputed:
			computed[e.Index] = true
		case e.Event == client.EventStarted && computed[e.Index]:
			t.problem("task %d was computed again, although its result was recorded", e.Index)
		}
	}
	if len(computed) == 0 {
		failf("the client did not log any completed tasks")
	}
	t.record("kills", n, "of the client")
}
