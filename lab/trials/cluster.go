package trials

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/lab/bench"
	"github.com/sheafgrid/sheaf/lab/kernels"
	"github.com/sheafgrid/sheaf/lab/processes"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// cluster is a trial's cluster of real processes. Its directory has the examples, and kernel.wasm.
type cluster struct {
	*trial
	*processes.Cluster
}

// kernel is the program in kernel.wasm. Its argument says for how many rounds it computes.
var kernel = kernels.All()[0]

// kernelJob takes the kernel's rounds, the number of tasks, and how often each is computed.
const kernelJob = `project: bench
program: kernel.wasm
args: ["%d"]
split: {range: {to: %d, step: 1}}
check: {replicate: %d}
limits: {work: 100G, memory: 64MiB, output: 1KiB}
`

// primesJob takes the end of the range, the numbers in each task, the check and the limits.
const primesJob = `project: examples
program: examples/primes/count.wasm
args: ["{from}", "{to}"]
split: {range: {to: %d, step: %d}}
check: {%s}
limits: {%s}
`

// publisherKey is the file with the key that submits jobs.
const publisherKey = "publisher.key"

// newCluster prepares a cluster that ends with the trial, and starts the given number of coordinators.
func (t *trial) newCluster(coordinators int) *cluster {
	f, remove, err := processes.Temporary(t.Terminal, "", "sheaf-trial-")
	must(err)
	t.cleanup(remove)
	c := &cluster{t, f}
	must(c.AddExamples())
	c.write("kernel.wasm", kernel.Module())
	must(c.AddCoordinators(t.Context, coordinators))
	return c
}

// newLoadedCluster prepares a cluster for simulated hosts, which ends with the trial.
func (t *trial) newLoadedCluster(flags bench.LoadFlags, batch int) *bench.LoadedCluster {
	b, remove, err := bench.NewLoadedCluster(t.Terminal, flags, batch)
	must(err)
	t.cleanup(remove)
	return b
}

// path returns the full path of a file in the cluster's directory.
func (c *cluster) path(name string) string { return filepath.Join(c.Dir, name) }

func (c *cluster) write(name string, data []byte) {
	must(os.MkdirAll(filepath.Dir(c.path(name)), 0o755))
	must(os.WriteFile(c.path(name), data, 0o644))
}

// sheaf runs a command in the cluster's directory.
func (c *cluster) sheaf(args ...string) { get(c.Command(c.Context, args...)) }

// ask runs a command that talks to the coordinators.
func (c *cluster) ask(args ...string) {
	c.sheaf(append(args, "--server", strings.Join(c.URLs(), ","))...)
}

func (c *cluster) asPublisher(args ...string) { c.ask(append(args, "--account", publisherKey)...) }

func (c *cluster) asOperator(args ...string) {
	c.ask(append(args, "--account", filepath.Join(c.Coordinators[0].Name, "operator.key"))...)
}

// submit submits the text of a job file.
func (c *cluster) submit(format string, args ...any) task.JobID {
	return get(c.SubmitText(c.Context, fmt.Sprintf(format, args...)))
}

// submitFile submits a job file, or a directory.
func (c *cluster) submitFile(name string) task.JobID {
	return get(c.SubmitJob(c.Context, name, publisherKey))
}

// addVolunteer starts a real client that donates one core.
func (c *cluster) addVolunteer(name string, flags ...string) *processes.Process {
	return get(c.AddClient(name, append([]string{"--cores", "1"}, flags...)...))
}

// await waits until something holds. If that takes too long, the error shows the log of the first client or coordinator.
func (c *cluster) await(limit time.Duration, what string, holds func() bool) {
	if err := c.WaitFor(c.Context, limit, what, holds); err != nil {
		must(c.Explain(slices.Concat(c.Clients, c.Coordinators)[0], err))
	}
}

// hasEnded reads a job's view, and reports whether the job has ended.
func (c *cluster) hasEnded(id task.JobID, job *protocol.JobView) bool {
	return c.Any(protocol.JobPath(id), job) == nil && job.State != "running"
}

// awaitDone waits for a job or a chain to succeed.
func (c *cluster) awaitDone(limit time.Duration, id task.JobID) (job protocol.JobView) {
	c.await(limit, "job "+id.String()+" to finish", func() bool {
		time.Sleep(100 * time.Millisecond) // asking must not slow the job down
		return c.hasEnded(id, &job)
	})
	if job.State != "done" {
		failf("job %s is %s. %s", id, job.State, job.WaitsFor)
	}
	return job
}

// secondsFor returns the time from a job's submission to its end, by the cluster's clock.
func (c *cluster) secondsFor(limit time.Duration, id task.JobID) float64 {
	job := c.awaitDone(limit, id)
	return float64(job.Finished-job.Submitted) / 1000
}
