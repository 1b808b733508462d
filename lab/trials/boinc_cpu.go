package trials

import (
	"cmp"
	"fmt"
	"time"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/lab/boincjob"
	"github.com/sheafgrid/sheaf/lab/system"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

type benchBOINCCPUCommand struct {
	Turns int           `help:"Number of times each client runs the task." default:"25" range:"1 to 1000" unit:"turns"`
	Task  time.Duration `help:"Approximate CPU time of the task." default:"2s"`
}

// Help is printed below the flags.
func (*benchBOINCCPUCommand) Help() string {
	return `Example:

    sheaf-lab bench boinc-cpu --json

The same task runs under BOINC's own client, which must be installed, and under Sheaf's client, which gets it from a coordinator on this machine. Both run at the same time on the same core. So they take turns every few milliseconds, and whatever slows the machine down slows both.

Under BOINC, the time is what that client would report: the sandbox and the application around it. Under Sheaf, it covers the sandbox and the client around it. BOINC's client gets its own directory, and no network. Linux only. Exit code 3 if the results differ.`
}

// Run measures.
func (c *benchBOINCCPUCommand) Run(a *terminal.Terminal) error { return conduct(a, c.measure) }

func (c *benchBOINCCPUCommand) measure(t *trial) {
	must(terminal.InRange("--task", c.Task.Milliseconds(), 100, 600_000, "milliseconds"))
	b := &boincCPU{cluster: t.newCluster(1)}
	b.boinc = get(boincjob.New(t.Context, b.path("boinc")))
	defer b.boinc.Close()
	must(system.OnOneCore(func() error {
		b.volunteer = b.Pid(b.addVolunteer("volunteer"))
		return nil
	}))

	t.Say("Running a task under BOINC and under Sheaf, in %s.", terminal.Plural(c.Turns, "turn"))
	rounds := kernel.PerSecond / 4
	first, _ := b.turn(rounds) // both compile the program
	rounds = uint64(float64(rounds) * c.Task.Seconds() / first.Seconds())
	ratio := medianOf(c.Turns, func() float64 {
		rounds++ // a job that is submitted again is not computed again
		boinc, sheaf := b.turn(rounds)
		t.Say("%.3f s under BOINC, %.3f s under Sheaf", boinc.Seconds(), sheaf.Seconds())
		return boinc.Seconds() / sheaf.Seconds()
	})
	t.record("ratio", ratio, "times the CPU time under BOINC (median); all results were equal")
}

// boincCPU has the two clients.
type boincCPU struct {
	*cluster
	boinc     *boincjob.Client
	volunteer int // the process of Sheaf's client
}

// longKernelJob is one task, which takes the kernel's rounds.
const longKernelJob = `project: bench
program: kernel.wasm
args: ["%d"]
split: {range: {to: 1, step: 1}}
check: {replicate: 1}
limits: {work: 100T, memory: 64MiB, output: 1MiB, wall: 1h, deadline: 2h}
`

// turn runs one task both ways, and returns the CPU times. Sheaf's sandbox is halted until BOINC's client has begun too,
// which takes that a while.
func (b *boincCPU) turn(rounds uint64) (boinc, sheaf time.Duration) {
	own := func() time.Duration { return system.Ran([]int{b.volunteer}) }
	before := own() + system.ChildrenRan(b.volunteer)
	id := b.submit(longKernelJob, rounds)
	var job protocol.JobView
	var sandboxes []int
	b.await(boincPatience, "Sheaf's client to start the task", func() bool {
		sandboxes, _ = system.Children(b.volunteer) // else there are none
		return len(sandboxes) > 0 || b.hasEnded(id, &job)
	})

	resume := system.Halt(sandboxes)
	halted := own()
	underBOINC := b.beginBOINC(rounds)
	halted = own() - halted
	resume()
	late := b.WaitFor(b.Context, boincPatience, "Sheaf's client to compute", func() bool { return b.hasEnded(id, &job) })
	sheaf = own() + system.ChildrenRan(b.volunteer) - before - halted
	theirs, err := underBOINC()
	must(cmp.Or(late, err))

	r := theirs.Reports[0]
	for _, ours := range get(b.Attempts(job)) {
		if r.Exit != ours.Exit || r.Work != ours.Work || !sameOutputs(r.Outputs, ours.Output) {
			must(terminal.WithExit(fmt.Errorf("the results differ: under BOINC %s after %d instructions (%s), under Sheaf %s after %d",
				r.Exit, r.Work, r.Note, ours.Exit, ours.Work), terminal.ExitInvalid))
		}
	}
	return theirs.CPU, sheaf
}

func sameOutputs(encoded []byte, digest task.Digest) bool {
	list, err := task.DecodeOutputList(encoded)
	return err == nil && list.Digest() == digest
}

// beginBOINC returns once BOINC's client has begun the task, or has ended. The caller waits for the result.
func (b *boincCPU) beginBOINC(rounds uint64) (result func() (boincjob.Result, error)) {
	job := &boincjob.Job{}
	job.Add(kernel.Module(), []string{fmt.Sprint(rounds)})
	var r boincjob.Result
	ended := make(chan error, 1)
	go func() {
		ended <- system.OnOneCore(func() (err error) {
			r, err = b.boinc.Run(b.Context, job)
			return err
		})
	}()
	for len(ended) == 0 && !b.boinc.Computes() {
		time.Sleep(5 * time.Millisecond)
	}
	return func() (boincjob.Result, error) {
		err := <-ended
		return r, err
	}
}
