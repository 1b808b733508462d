package jobs

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/addons/tables"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/lab/imagetest"
	"github.com/sheafgrid/sheaf/lab/sweeptest"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// submitPinned submits one task of a pinned image, for two accounts to compute.
func submitPinned(t *testing.T, c *sweeptest.Story) (*coordinatortest.Publisher, task.JobID) {
	t.Helper()
	layer := imagetest.Tar(imagetest.File("a", "b"))
	m := imagetest.Manifest("amd64", layer)
	m.Version, m.Pinned = 2, true
	p, spec := c.NewPublisher(2, m.Encode()), c.Spec("model", "1")
	spec.Program, spec.Meter, spec.Image, spec.Check.Replicate = task.Sum(m.Encode()), m.Meter(), m.Needs(), 2
	if err := p.Upload(protocol.PathBlobs, layer); err != nil {
		t.Fatal(err)
	}
	return p, p.Submit(spec)
}

func watchAsPython(limit time.Duration) func(*app, *cli.Session, task.JobID) error {
	return func(a *app, s *cli.Session, id task.JobID) error {
		ctx, cancel := context.WithTimeout(a.Context, limit)
		defer cancel()
		a.Context, a.JSON, a.Stdout = ctx, true, io.Discard
		return watch(a, s, id)
	}
}

func TestPythonLearnsWhyAJobStalls(t *testing.T) {
	for consent, want := range map[bool]string{false: "--allow-native", true: "task 0 first differs in line 1 of stdout. Random numbers and clocks are fixed"} {
		sweeptest.Run(t, 1, func(t *testing.T, c *sweeptest.Story) {
			p, id := submitPinned(t, c)
			for i, output := range []string{"a", "b", "c"} {
				h := c.NewHost(i+2, func(*task.Task) (task.Exit, map[string]string) {
					return 0, map[string]string{task.OutputStdout: output}
				})
				h.Facts.CPU, h.ImageRoom = "amd64-v3 AuthenticAMD", 1<<30
				if consent {
					h.Native = []string{p.Project}
				}
				h.Contact(1)
				h.Contact(0)
			}
			text := c.As(p.Key, func(a *app, s *cli.Session) error { return watchAsPython(100*time.Second)(a, s, id) })
			t.Log(text)
			sweeptest.WantOnce(t, text, want)
		})
	}
}

func TestPublisherLearnsWhichCPUsDiffer(t *testing.T) {
	sweeptest.Run(t, 1, func(t *testing.T, c *sweeptest.Story) {
		const intel, amd = "amd64-v4 GenuineIntel", "amd64-v3 AuthenticAMD"
		p, id := submitPinned(t, c)
		hosts := 1
		compute := func(cpus ...string) {
			for _, cpu := range cpus {
				hosts++
				h := c.NewHost(hosts, func(*task.Task) (task.Exit, map[string]string) { return 0, map[string]string{task.OutputStdout: cpu} })
				h.Facts.CPU, h.Native, h.ImageRoom = cpu, []string{p.Project}, 1<<30
				h.Contact(1)
				h.Contact(0)
			}
			time.Sleep(30 * time.Second)
		}
		says := func(command func(*app, *cli.Session, task.JobID) error, parts ...string) {
			t.Helper()
			text := c.As(p.Key, func(a *app, s *cli.Session) error { return command(a, s, id) })
			t.Log(text)
			sweeptest.WantOnce(t, strings.Join(strings.Fields(text), " "), parts...)
		}
		compute(amd, intel, amd) // the first host is alone when it asks, so it gets no task
		says(show, "The results came from "+amd+" and "+intel)
		time.Sleep(4 * time.Minute)
		says(show, "until another volunteer account breaks the tie")
		says(watchAsPython(2*time.Second), "breaks the tie", "Add a volunteer account")
		compute(intel)
		says(show, "being repeated on "+amd)
		compute(amd)
		const summary = "task 0 gave one result on " + intel + " (accepted), and another on " + amd
		says(show, summary, "0 of them rejected", "line 1 of stdout", "1 settled without a penalty")
		says(watch, summary, "fast-math", "exit 6") // this machine lacks the image
		sweeptest.WantOnce(t, c.Table(p.Key, id, tables.Flags{}), "Results depend on the CPU")
	})
}
