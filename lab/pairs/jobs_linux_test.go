package pairs

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"

	"github.com/sheafgrid/sheaf/lab/wasmtest"
	"github.com/sheafgrid/sheaf/protocol"
)

// noise returns a program that writes random bytes: 100 kB to standard output, and 200 bytes to standard error. Large and
// small outputs are stored in different ways.
func noise() []byte {
	var m wasmtest.Module
	random := m.Import("wasi_snapshot_preview1", "random_get", "ii:i")
	write := m.Import("wasi_snapshot_preview1", "fd_write", "iiii:i")
	const vector, written, buffer = 0, 8, 16
	i32 := wasmtest.I32
	emit := func(fd, size int32) []byte {
		return wasmtest.Code(
			i32(buffer), i32(size), wasmtest.Call(random), wasmtest.Drop,
			i32(vector), i32(buffer), wasmtest.I32Store,
			i32(vector+4), i32(size), wasmtest.I32Store,
			i32(fd), i32(vector), i32(1), i32(written), wasmtest.Call(write), wasmtest.Drop)
	}
	m.Memory(2)
	m.Function("_start", ":", "", emit(1, 100_000), emit(2, 200))
	return m.Bytes()
}

// Each job has its own seed, so that no two share an output.
const jobFile = `project: pairs
program: noise.wasm
seed: %d
split: {range: {to: 1, step: 1}}
check: {replicate: 1}
`

type job struct {
	id      string            // empty until a submission is acknowledged
	outputs map[string][]byte // nil until they have been fetched
	input   []byte            // nil for most jobs
}

// doomed reports whether the job has an input. Damage destroys that too, so the results cannot be computed again.
func (j *job) doomed() bool { return j.input != nil }

// runJob takes a new job from submission to fetched results.
func (c *cluster) runJob() *job {
	c.t.Helper()
	var j job
	c.eventually("a new job to finish", func() error { return c.advance(&j) })
	return &j
}

func (c *cluster) submit(j *job) error {
	c.seed++
	text := fmt.Appendf(nil, jobFile, c.seed)
	if j.input != nil {
		c.must(os.WriteFile(c.path("input"), j.input, 0o600))
		text = append(text, "inputs: [input]\n"...)
	}
	c.must(os.WriteFile(c.path("job.yaml"), text, 0o600))
	id, err := c.sheaf("job", "submit", "job.yaml", "--public", "--sample", "off")
	if err == nil {
		j.id = string(id)
		c.jobs = append(c.jobs, j)
	}
	return err
}

// advance takes a job as far as the cluster allows, and returns nil once its results have been fetched.
func (c *cluster) advance(j *job) error {
	if j.outputs != nil {
		return nil
	}
	if j.id == "" {
		if err := c.submit(j); err != nil {
			return err
		}
	}
	out, err := c.sheaf("job", "show", j.id, "--json")
	if err != nil {
		return err
	}
	var view protocol.JobView
	c.must(json.Unmarshal(out, &view))
	if view.State != "done" {
		return fmt.Errorf("job %s is %s", j.id, view.State)
	}
	j.outputs, err = c.fetch(c.servers(), j)
	return err
}

// fetch downloads a job's outputs afresh. It fails the test if they have changed.
func (c *cluster) fetch(servers string, j *job) (map[string][]byte, error) {
	c.must(os.RemoveAll(c.path("results")))
	if _, err := c.ask(servers, "job", "fetch", j.id, "--out", "results", "--sample", "off"); err != nil {
		return nil, err
	}
	outputs := map[string][]byte{}
	for _, name := range []string{"stdout", "stderr"} {
		paths, err := filepath.Glob(c.path("results/tasks/*/" + name))
		if err != nil || len(paths) != 1 {
			return nil, fmt.Errorf("the results of job %s have no %s", j.id, name)
		}
		outputs[name], err = os.ReadFile(paths[0])
		c.must(err)
	}
	if j.outputs != nil && !maps.EqualFunc(outputs, j.outputs, bytes.Equal) {
		c.t.Fatalf("the outputs of job %s have changed", j.id)
	}
	return outputs, nil
}

// fetchAll checks that every acknowledged job has finished, and downloads its results.
func (c *cluster) fetchAll() (all error) {
	for _, j := range c.jobs {
		err := c.advance(j)
		if err == nil {
			_, err = c.fetch(c.servers(), j)
		}
		all = errors.Join(all, err)
	}
	return all
}
