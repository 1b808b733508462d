package trials

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/internal/platform/usage"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/lab/figures"
	"github.com/sheafgrid/sheaf/lab/processes"
	"github.com/sheafgrid/sheaf/lab/system"
	"github.com/sheafgrid/sheaf/task"
)

type benchClientCommand struct {
	Rounds int `help:"Number of times to pause the client." default:"100"`
	Idle   int `help:"Seconds to observe the idle client." default:"30"`
	Kills  int `help:"Also kill the client with SIGKILL and restart it this many times." default:"0"`
}

// Help is printed below the flags.
func (*benchClientCommand) Help() string {
	return `Example:

    sheaf-lab bench client --json

Starts a coordinator and a volunteer as local processes, with a task on every CPU. It measures how long tasks keep running after sheaf client pause, according to the kernel's CPU accounting; the same delay after a key press, using a mock GNOME on a private message bus; how much tasks slow down another program on the same CPUs; and the client's own resource use after a minute of idling. Linux only. With --kills, a client is killed at random moments and restarted: no task may be lost, and no recorded result may be recomputed. Exit code 1 unless every task stopped within a second.`
}

// clientResult is the last line of --json.
type clientResult struct {
	OK       bool         `json:"ok"`
	Rounds   int          `json:"rounds"`
	PauseP50 float64      `json:"pause_ms_p50"` // from the command until nothing of any task runs
	PauseP99 float64      `json:"pause_ms_p99"`
	PauseMax float64      `json:"pause_ms_max"`
	KeyP50   float64      `json:"key_ms_p50,omitempty"` // from the first key of somebody who comes back
	KeyP99   float64      `json:"key_ms_p99,omitempty"`
	KeyMax   float64      `json:"key_ms_max,omitempty"`
	Slower   float64      `json:"other_program_slower_percent"` // median of pairs, with tasks against without
	Taken    float64      `json:"taken_from_it_percent"`        // of that, processor time that went to the client and its tasks
	IdleCPU  float64      `json:"idle_cpu_percent"`             // of one processor
	Resident float64      `json:"idle_rss_mb"`
	Kills    *killsResult `json:"kills,omitempty"`
	Steal    float64      `json:"steal_percent"`
	Seconds  float64      `json:"seconds"`
}

// clientJob has tasks that take longer than the measurement.
const clientJob = `name: busy
project: busy
program: examples/primes/count.wasm
args: ["{from}", "{to}"]
split: {range: {from: 0, to: 64000000000000, step: 1000000000000}}
check: {replicate: 1}
limits: {work: 900000G, memory: 64MiB, output: 1KiB, wall: 10h, deadline: 20h}
`

// Run measures.
func (c *benchClientCommand) Run(a *terminal.Terminal) error {
	if err := errors.Join(terminal.InRange("--rounds", int64(c.Rounds), 1, 10_000, "rounds"), terminal.InRange("--idle", int64(c.Idle), 1, 3600, "seconds"), terminal.InRange("--kills", int64(c.Kills), 0, 10_000, "times")); err != nil {
		return err
	}
	if runtime.GOOS != "linux" {
		return errors.New("this benchmark needs Linux to measure per-process CPU time")
	}
	f, remove, err := processes.Temporary(a, "", "sheaf-client-")
	if err != nil {
		return err
	}
	defer remove()
	f.Polite = true
	t := &clientTest{Terminal: a, Cluster: f, result: clientResult{Rounds: c.Rounds}}
	began := time.Now()
	from, fromErr := usage.Now()
	if err := t.run(a.Context, c); err != nil {
		return err
	}
	if to, err := usage.Now(); errors.Join(err, fromErr) == nil {
		t.result.Steal = terminal.Round(system.StealPercent(from, to), 1)
	}
	r := &t.result
	r.Seconds = terminal.Round(time.Since(began).Seconds(), 1)
	r.OK = r.PauseMax <= 1000 && r.KeyP99 <= 1000 && (r.Kills == nil || r.Kills.ok())
	if a.JSON {
		a.Print(r)
	} else {
		a.Say("  all tasks stop         %.0f ms after a pause (median), %.0f ms (p99), %.0f ms (longest of %d)", r.PauseP50, r.PauseP99, r.PauseMax, r.Rounds)
		if r.KeyMax > 0 {
			a.Say("                         %.0f ms after a key press (median), %.0f ms (p99), %.0f ms (longest)", r.KeyP50, r.KeyP99, r.KeyMax)
		}
		a.Say("  another program        %.1f %% slower while tasks run; they and the client took %.2f %% of its time", r.Slower, r.Taken)
		a.Say("  when idle              %.2f %% of a CPU, %.0f MB", r.IdleCPU, r.Resident)
		if k := r.Kills; k != nil {
			a.Say("  killed %-15d %d tasks in %d attempts, %d restarted, %d computed twice", k.Kills, k.Tasks, k.Attempts, k.BegunAgain, k.ComputedTwice)
		}
	}
	if !r.OK {
		return terminal.Told(terminal.ExitFailed)
	}
	return nil
}

// clientTest is one volunteer that is paused again and again.
type clientTest struct {
	*terminal.Terminal
	*processes.Cluster
	client *processes.Process
	dir    string // its data folder
	busy   task.JobID
	result clientResult
}

func (t *clientTest) run(ctx context.Context, c *benchClientCommand) error {
	if err := t.AddCoordinators(ctx, 1); err != nil {
		return err
	}
	if err := t.AddExamples(); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(t.Cluster.Dir, "job.yaml"), []byte(clientJob), 0o644); err != nil {
		return err
	}
	var err error
	if t.busy, err = t.SubmitJob(ctx, "job.yaml", filepath.Join(t.Cluster.Dir, "publisher.key")); err != nil {
		return err
	}
	t.dir = filepath.Join(t.Cluster.Dir, "volunteer")
	if t.client, err = t.AddClient("volunteer", "--cores", fmt.Sprint(runtime.NumCPU())); err != nil {
		return err
	}
	var pauses, slower, taken []float64
	for i := range c.Rounds {
		ms, err := t.pause(ctx)
		if err != nil {
			return err
		}
		pauses = append(pauses, ms)
		if i%10 == 0 { // a pair now and then
			without := t.work()
			if err := t.steer(ctx, false); err != nil {
				return err
			}
			with := t.work()
			slower = append(slower, 100*(1-(1-with.taken)*with.speed/without.speed))
			taken = append(taken, 100*with.taken)
		} else if err := t.steer(ctx, false); err != nil {
			return err
		}
		time.Sleep(50 * time.Millisecond)
	}
	r := &t.result
	r.PauseP50, r.PauseP99, r.PauseMax = quantiles(pauses)
	r.Slower = terminal.Round(figures.Median(slower), 1)
	r.Taken = terminal.Round(figures.Median(taken), 2)
	if err := t.comeBack(ctx, c.Rounds); err != nil {
		return err
	}
	if _, err := t.Command(ctx, "job", "cancel", t.busy.String(), "--server", t.URLs()[0], "--account", filepath.Join(t.Cluster.Dir, "publisher.key")); err != nil {
		return err
	}
	if err := t.idle(ctx, c.Idle); err != nil || c.Kills == 0 {
		return err
	}
	return t.kills(ctx, c.Kills)
}

// running is how many tasks the client says run.
func (t *clientTest) running(ctx context.Context) (n int) {
	s, err := control.Ask(ctx, t.dir, nil)
	if err != nil {
		return 0
	}
	for _, task := range s.Tasks {
		if task.Runs {
			n++
		}
	}
	return n
}

func (t *clientTest) steer(ctx context.Context, paused bool) error {
	_, err := control.Ask(ctx, t.dir, &control.Change{Paused: &paused})
	return err
}

// stillFor is how long nothing may run before it counts as stopped, when the client says so, too.
const stillFor = 50 * time.Millisecond

// pause pauses the client, and returns how many milliseconds later the last of its tasks
// still ran.
func (t *clientTest) pause(ctx context.Context) (ms float64, err error) {
	asked := make(chan error, 1)
	ms, err = t.untilStill(ctx, func() { go func() { asked <- t.steer(ctx, true) }() })
	if err != nil {
		return 0, err
	}
	return ms, <-asked
}

// untilStill does something, and returns how many milliseconds later the last task still ran.
func (t *clientTest) untilStill(ctx context.Context, do func()) (ms float64, err error) {
	var guests []int
	err = t.WaitFor(ctx, time.Minute, "tasks to run", func() bool {
		guests, _ = system.Children(t.client.Cmd.Process.Pid) // none are too few, too
		return t.running(ctx) == runtime.NumCPU() && len(guests) >= runtime.NumCPU()
	})
	if err != nil {
		return 0, t.Explain(t.client, err)
	}
	began := time.Now()
	do()
	last, before := began, system.Ran(guests)
	for ctx.Err() == nil && (time.Since(last) < stillFor || t.running(ctx) > 0) && time.Since(began) < 10*time.Second {
		time.Sleep(time.Millisecond)
		if now := system.Ran(guests); now != before {
			last, before = time.Now(), now
		}
	}
	return figures.Millis(last.Sub(began)), ctx.Err()
}

// settled is after how long without work a client calls as rarely as it ever does.
const settled = 70 * time.Second

// idle watches the client when it has had nothing to do for a while.
func (t *clientTest) idle(ctx context.Context, seconds int) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(settled):
	}
	pid := t.client.Cmd.Process.Pid
	before, err := usage.Of(pid)
	if err != nil {
		return err
	}
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(time.Duration(seconds) * time.Second):
	}
	after, err := usage.Of(pid)
	t.result.IdleCPU = terminal.Round(100*(after.CPU-before.CPU).Seconds()/float64(seconds), 2)
	t.result.Resident = terminal.Round(float64(after.Resident)/1e6, 1)
	return err
}

// worked is how another program did that wanted every processor.
type worked struct {
	speed float64 // what it did in a second that a processor gave it
	taken float64 // part of its time that the client and its tasks had
}

// workFor is how long another program works at a time.
const workFor = 2 * time.Second

// work does some arithmetic on every processor. It does not go by the clock on the wall, so that
// what else runs on this machine takes from both sides alike: it counts what is done in the time
// that it was given, and what of its time went to the client.
func (t *clientTest) work() worked {
	guests, _ := system.Children(t.client.Cmd.Process.Pid)
	others, own := append(guests, t.client.Cmd.Process.Pid), []int{os.Getpid()}
	othersBefore, ownBefore := system.Ran(others), system.Ran(own)
	until := time.Now().Add(workFor)
	done := make(chan int)
	for i := range runtime.NumCPU() {
		go func() {
			x, rounds := uint64(i)+1, 0
			for ; x != 0 && time.Now().Before(until); rounds++ { // it is never 0
				for range 100_000 {
					x ^= x << 13
					x ^= x >> 7
					x ^= x << 17
				}
			}
			done <- rounds
		}()
	}
	rounds := 0
	for range runtime.NumCPU() {
		rounds += <-done
	}
	had, took := system.Ran(own)-ownBefore, system.Ran(others)-othersBefore
	return worked{speed: float64(rounds) / had.Seconds(), taken: took.Seconds() / (took + had).Seconds()}
}
