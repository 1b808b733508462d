package tables_test

import (
	"flag"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/addons/tables"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/lab/sweeptest"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/referee"
	"github.com/sheafgrid/sheaf/task"
)

var long = flag.Bool("long", false, "also run the tests that take seconds")

func needsLong(t *testing.T) {
	if !*long {
		t.Skip("it takes seconds: run it with -args -long")
	}
}

// unchecked is how the publisher's table ends here: the volunteers' results are made up, and no sandbox can sample them.
const unchecked = "exit 6: the results are NOT checked"

func TestTableOfASweepThatIsCancelledAndContinued(t *testing.T) {
	sweeptest.Run(t, 1, func(t *testing.T, c *sweeptest.Story) {
		key, csv := c.Publisher.Key, tables.Flags{CSV: "-"}
		id := c.Publisher.Submit(c.Spec("sweep", "1 2 3 4"))
		c.Compute(3)
		const early = "index,n,exit,y,state,error\n0,1,0,1.50,accepted,\n1,2,1,,failed,ValueError: no\ufffd\n2,3,0,3.50,accepted,\n3,4,,,waiting,\n"
		sweeptest.WantOnce(t, c.Table(key, id, csv), early, "is running")
		sweeptest.WantOnce(t, c.Table(nil, id, csv), "Tasks: 4 queued or in progress.", "Only the job's publisher")

		c.Publisher.Do(protocol.PurposeCancel, protocol.Cancel{Job: id})
		sweeptest.WantOnce(t, c.Table(key, id, csv), early, "is cancelled")

		again := c.Spec("sweep", "2 5 4")
		again.Continues = id
		later := c.Publisher.Submit(again)
		c.Compute(4)
		for _, named := range []task.JobID{id, later} {
			sweeptest.WantOnce(t, c.Table(key, named, csv), "\n0,1,0,1.50,accepted,,"+id.String(), "\n1,2,0,2.50,final,,"+later.String(), "\n3,4,0,4.50,", "\n4,5,1,")
		}
		sweeptest.WantOnce(t, c.As(key, func(a *terminal.Terminal, s *cli.Session) error {
			if _, err := publisher.Fetch(a.Context, s.Source(), later, "results", publisher.FetchOptions{}); err != nil {
				return err
			}
			return (&tables.TableCommand{Job: "results", Flags: csv}).Run(a)
		}), "\n0,2,0,2.50,final,\n1,5,1,,failed,")
		sweeptest.WantOnce(t, c.Table(key, id, tables.Flags{Plot: "x=n,y=y"}), "y against n", "4 of 5 rows", unchecked)
		if _, err := os.Stat("plot.svg"); err != nil {
			t.Error(err)
		}
		for _, wrong := range []tables.Flags{{Plot: "x=n,y=z"}, {Plot: "y,out=y.png"}, {Pattern: "("}, {CSV: "results"}, {CSV: "no/such.csv"}} {
			sweeptest.WantOnce(t, c.Table(key, id, wrong), "exit 2")
		}
	})
}

func TestACancelledJobsTasksAreNotCountedAsQueued(t *testing.T) {
	sweeptest.Run(t, 1, func(t *testing.T, c *sweeptest.Story) {
		id := c.Publisher.Submit(c.Spec("sweep", "1 2 3 4"))
		c.Publisher.Do(protocol.PurposeCancel, protocol.Cancel{Job: id})
		more := c.Spec("sweep", "4 5")
		more.Continues = id
		c.Publisher.Submit(more)
		sweeptest.WantOnce(t, c.Table(c.Publisher.Key, id, tables.Flags{CSV: "-"}), "Tasks: 2 queued or in progress, 3 without a result.")
	})
}

func TestGatheringACancelledSweepAndItsContinuation(t *testing.T) {
	sweeptest.Run(t, 1, func(t *testing.T, c *sweeptest.Story) {
		host := c.NewHost(2, func(k *task.Task) (task.Exit, map[string]string) {
			return 0, map[string]string{task.OutputDir + k.Args[1] + "/.zarray": k.Args[1]}
		})
		compute := func(tasks int) {
			for range tasks {
				host.Contact(1)
				host.Contact(0)
				time.Sleep(time.Second)
			}
		}
		first := c.Publisher.Submit(c.Spec("sweep", "1 2 3"))
		compute(2)
		c.Publisher.Do(protocol.PurposeCancel, protocol.Cancel{Job: first})
		again := c.Spec("sweep", "1 2 3")
		again.Continues = first
		again.Only.Add(2)
		later := c.Publisher.Submit(again)
		compute(2)

		sweeptest.WantOnce(t, c.As(c.Publisher.Key, func(a *terminal.Terminal, s *cli.Session) error {
			s.Config.Sample = -1 // the volunteer's results are made up
			rows, err := tables.SweepToGather(a.Context, s, c.Job(later))
			if err != nil {
				return err
			}
			var g tables.Gatherer
			g.Sweep(a, s, rows, referee.Report{}, task.JobID{}, "", "files")
			return g.Show(a.Say)
		}), "3 new files", "the files of 2 tasks of a cancelled job", "exit 0")
		for _, n := range []string{"1", "2", "3"} {
			if b, err := os.ReadFile("files/" + n + "/.zarray"); string(b) != n {
				t.Errorf("point %s: got %q, %v", n, b, err)
			}
		}
	})
}

func TestFollowingATableSurvivesTheLeader(t *testing.T) {
	sweeptest.Run(t, 3, func(t *testing.T, c *sweeptest.Story) {
		id := c.Publisher.Submit(c.Spec("sweep", "1 2 3 4"))
		followed := make(chan string)
		go func() { followed <- c.Table(c.Publisher.Key, id, tables.Flags{Follow: true}) }()
		c.Compute(2)
		c.Kill(c.LeaderNode())
		c.Compute(3)
		sweeptest.WantOnce(t, <-followed, `{"n":"1"},"state":"accepted"`, `{"n":"1"},"state":"final"`, `{"n":"2"},"state":"failed"`,
			`{"n":"4"},"state":"final","exit":0,"ended":"done","values":{"y":4.50}}`, `"state":"done","statement":`, `"tasks":4,"waiting":0}`+"\n"+unchecked)
	})
}

// A volunteer returns a few wrong results, and a referee refutes one after their release.
func TestTablesHaveErrataApplied(t *testing.T) {
	needsLong(t)
	sweeptest.Run(t, 1, func(t *testing.T, c *sweeptest.Story) {
		spec := c.Spec("sweep", "")
		spec.Args, spec.Check = []string{"{from}"}, task.Check{Replicate: 1, MaxAttempts: 20}
		spec.Split = task.Split{Kind: task.SplitRange, Range: task.Range{To: 20_000, Step: 1}}
		id := c.Publisher.Submit(spec)
		var hosts []*coordinatortest.Host
		for n := range 6 {
			hosts = append(hosts, c.NewHost(2+n, func(k *task.Task) (task.Exit, map[string]string) {
				if n == 0 && k.Job == id && k.Index%1013 == 0 {
					return 0, map[string]string{task.OutputStdout: "lie"}
				}
				return 0, map[string]string{task.OutputStdout: "truth"}
			}))
		}
		followed := make(chan string)
		go func() { followed <- c.Table(c.Publisher.Key, id, tables.Flags{Follow: true}) }()
		for range 150 {
			for _, n := range []int{0, 1, 2, 3, 4, 5, 0, 0, 0, 0} {
				hosts[n].Contact(64)
			}
			time.Sleep(100 * time.Millisecond)
		}
		if text := <-followed; !strings.Contains(text, `"waiting":0}`+"\n"+unchecked) {
			t.Errorf("following ended with %s", text[max(0, len(text)-300):])
		}
		c.Publisher.Refute(id, 0, "truth")
		for range 100 {
			c.Publisher.ConfirmCorrections(id)
			for _, h := range hosts {
				h.Contact(64)
			}
			time.Sleep(100 * time.Millisecond)
		}
		if c.Job(id).Errata == 0 {
			t.Fatal("no wrong result was corrected: the test shows nothing")
		}
		// A refuted job's table is withheld until a new sample has matched.
		c.Publisher.Do(protocol.PurposeEndSample, protocol.EndSample{Job: id, Certificate: protocol.Certificate{Sample: 300, Round: 1}})
		for from, csv := range map[string]string{"command": c.Table(nil, id, tables.Flags{CSV: "-"}), "site": string(c.Get(protocol.JobPath(id) + "/table.csv"))} {
			if n := strings.Count(csv, ",truth\n"); n != 20_000 {
				t.Errorf("the %s has %d right results of 20,000: %.600s", from, n, csv)
			}
		}
	})
}

func TestCSVToTheNullDevice(t *testing.T) {
	sweeptest.Run(t, 1, func(t *testing.T, c *sweeptest.Story) {
		id := c.Publisher.Submit(c.Spec("sweep", "1"))
		c.Compute(1)
		sweeptest.WantOnce(t, c.Table(c.Publisher.Key, id, tables.Flags{CSV: os.DevNull}), "Wrote 1 row", unchecked)
	})
}
