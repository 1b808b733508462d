package trials

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// killsResult is what became of tasks whose client was killed again and again.
type killsResult struct {
	Kills         int `json:"kills"`
	Tasks         int `json:"tasks"`
	Attempts      int `json:"attempts"`       // handed out for them: as many, where none was lost
	BegunAgain    int `json:"begun_again"`    // they ran when the client was killed, less than a minute after their beginning
	ComputedTwice int `json:"computed_twice"` // although their result was recorded
}

func (r *killsResult) ok() bool { return r.Attempts == r.Tasks && r.ComputedTwice == 0 }

// shortJob has tasks of some tenths of a second, three for each kill.
const shortJob = `name: short
project: short
program: examples/primes/count.wasm
args: ["{from}", "{to}"]
split: {range: {from: 0, to: %d, step: 20000000}}
check: {replicate: 1}
limits: {work: 9000M, memory: 64MiB, output: 1KiB, wall: 10m, deadline: 10h}
`

// kills kills a client at random moments, has it go on each time, and looks what became of the
// tasks that it had.
func (t *clientTest) kills(ctx context.Context, n int) error {
	t.client.Kill()
	key := filepath.Join(t.Cluster.Dir, "publisher.key")
	r := &killsResult{Kills: n, Tasks: 3 * n}
	t.result.Kills = r
	if err := os.WriteFile(filepath.Join(t.Cluster.Dir, "short.yaml"), fmt.Appendf(nil, shortJob, r.Tasks*20_000_000), 0o644); err != nil {
		return err
	}
	job, err := t.SubmitJob(ctx, "short.yaml", key)
	if err != nil {
		return err
	}
	p, err := t.AddClient("survivor", "--cores", "2", "--json")
	if err != nil {
		return err
	}
	for range n {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(time.Duration(rand.IntN(1000)) * time.Millisecond): // when does not matter
		}
		p.Kill()
		if err := t.Start(p); err != nil {
			return err
		}
	}
	err = t.WaitFor(ctx, 10*time.Minute, "the last results", func() bool {
		var v protocol.JobView
		return t.Any(protocol.PathJobs+"/"+job.String(), &v) == nil && v.State == "done"
	})
	if err != nil {
		return t.Explain(p, err)
	}
	p.Kill()
	if err := t.countAttempts(job, r); err != nil {
		return err
	}
	return r.countEvents(p.Log)
}

func (t *clientTest) countAttempts(job task.JobID, r *killsResult) error {
	for from, done := uint64(0), false; !done; {
		var page protocol.AttemptPage
		if err := t.Any(fmt.Sprintf("%s/%s/levels/0/attempts?from=%d", protocol.PathJobs, job, from), &page); err != nil {
			return err
		}
		r.Attempts += len(page.Attempts)
		from, done = page.Next, page.Done
	}
	return nil
}

// countEvents reads what the client said in all its lives.
func (r *killsResult) countEvents(log string) error {
	b, err := os.ReadFile(log)
	if err != nil {
		return err
	}
	began, computed := map[uint64]bool{}, map[uint64]bool{}
	lines := bufio.NewScanner(bytes.NewReader(b))
	for lines.Scan() {
		var e struct {
			Event client.EventKind
			Index uint64
		}
		if json.Unmarshal(lines.Bytes(), &e) != nil {
			continue // it was killed in the middle of a line
		}
		switch e.Event {
		case client.EventStarted:
			if computed[e.Index] {
				r.ComputedTwice++
			} else if began[e.Index] {
				r.BegunAgain++
			}
			began[e.Index] = true
		case client.EventComputed:
			computed[e.Index] = true
		default:
		}
	}
	if len(computed) == 0 {
		return errors.Join(errors.New("the client did not log any completed tasks"), lines.Err())
	}
	return lines.Err()
}
