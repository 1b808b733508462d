// Package sweeptest runs small sweeps on an in-memory cluster with a fake clock, for tests of the publisher's commands.
package sweeptest

import (
	"bytes"
	"crypto/ed25519"
	"fmt"
	"io/fs"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/addons/tables"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/examples"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/publisher/account"
	"github.com/sheafgrid/sheaf/task"
)

// Story is a cluster in memory, with a publisher and a volunteer.
type Story struct {
	*coordinatortest.Cluster
	t         *testing.T
	Program   []byte
	Publisher *coordinatortest.Publisher
	host      *coordinatortest.Host
}

// Run runs a story in a temporary directory. The volunteer's task 1 fails, and its other tasks print a value.
func Run(t *testing.T, nodes int, story func(*testing.T, *Story)) {
	t.Chdir(t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		program, err := fs.ReadFile(examples.Files(), "primes/count.wasm")
		if err != nil {
			t.Fatal(err)
		}
		c := coordinatortest.New(t, nodes)
		defer c.Stop()
		story(t, &Story{c, t, program, c.NewPublisher(1, program), c.NewHost(1, func(k *task.Task) (task.Exit, map[string]string) {
			if k.Index == 1 {
				return 1, map[string]string{task.OutputStderr: "Traceback (most recent call last):\n  File \"/in/model.py\", line 3\n    f()\n  File \"/in/model.py\", line 2\nValueError: no\x1b\n"}
			}
			return 0, map[string]string{task.OutputStdout: strings.Repeat("# too long to come inline\n", int(k.Index)*100) + "y=" + k.Args[1] + ".50\n"}
		})})
	})
}

// Spec returns a job with a task for each of the space-separated values.
func (c *Story) Spec(name, values string) *task.JobSpec {
	return &task.JobSpec{
		Name: name, Program: task.Sum(c.Program), Meter: wasm.BaseMeter, Args: []string{"/in/model.py", "{n}"},
		Split:  task.Split{Kind: task.SplitGrid, Grid: []task.Axis{{Name: "n", Values: strings.Fields(values)}}},
		Check:  task.Check{Replicate: 1, MaxAttempts: 5},
		Limits: task.Limits{Work: 1e9, Memory: 16 << 20, Output: 1 << 20, Wall: 60_000, Deadline: 60_000},
	}
}

// Compute lets the volunteer compute a number of tasks.
func (c *Story) Compute(tasks int) {
	for range tasks {
		c.host.Contact(1)
		c.host.Contact(0)
		time.Sleep(time.Second)
	}
}

// As runs a command as an account, and returns its output, exit code and error.
func (c *Story) As(key ed25519.PrivateKey, do func(*terminal.Terminal, *cli.Session) error) string {
	var out bytes.Buffer
	r, err := remote.Open(remote.Config{URLs: c.URLs(), Transport: c.Client().Transport, PlainHTTP: true, Patience: time.Minute, Random: remote.NewRandom(), Logger: terminal.Logger(c.t.Output(), 0)})
	if err == nil {
		defer r.Close()
		_, err = r.Cluster(c.t.Context())
	}
	if err == nil {
		err = do(&terminal.Terminal{Context: c.t.Context(), Stdout: &out, Stderr: &out}, cli.NewSession(account.New(r, key)))
	}
	return fmt.Sprintf("%sexit %d: %v", &out, cli.ExitCode(c.t.Context(), err), err)
}

// Table is As for printing a job's table. With Follow, it prints JSON.
func (c *Story) Table(key ed25519.PrivateKey, id task.JobID, flags tables.Flags) string {
	return c.As(key, func(a *terminal.Terminal, s *cli.Session) error {
		a.JSON = flags.Follow
		p, err := flags.Printer(a)
		if err != nil {
			return err
		}
		return p.FromCluster(s, id)
	})
}

// WantOnce checks that each part occurs in the text exactly once.
func WantOnce(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if strings.Count(text, part) != 1 {
			t.Errorf("want %q once in\n%s", part, text)
		}
	}
}
